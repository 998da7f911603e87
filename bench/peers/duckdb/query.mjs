// Runs DuckDB for the benchmarks and tests, in a long-lived process that uses every core.
// Each line of stdin is an SQL query. Each answer is one line: a JSON array of rows, whose
// cells are strings.
//
//	npm ci && echo 'SELECT version()' | node query.mjs
import { createInterface } from 'node:readline';
import { DuckDBInstance } from '@duckdb/node-api';

const instance = await DuckDBInstance.create(':memory:', { autoinstall_known_extensions: 'false' });
const connection = await instance.connect();

for await (const sql of createInterface({ input: process.stdin })) {
	const rows = (await connection.runAndReadAll(sql)).getRows();
	console.log(JSON.stringify(rows.map((row) => row.map(String))));
}
