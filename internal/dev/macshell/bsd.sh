#!/bin/sh
# Stands in for a program of macOS. It runs as bin/NAME, refuses the arguments that only the
# GNU version of NAME takes, and passes the others to real/NAME.
name=${0##*/}
real=${0%/*}/../real/$name

refuse() {
	echo "$name: on macOS, $1" >&2
	exit 64
}

# Each row has options that mean the same in both versions, in the syntax of getopts.
# Before you add one, look it up in the manual page of macOS.
case $name in
awk) options=F:f:v: ;;
cat) options=bnsuv ;;
chmod) options=fRv ;;
cmp) options=ls ;;
cp) options=afHiLnPpRrv ;;
cut) options=b:c:d:f:s ;;
date) options=u ;;
dd) options= ;;
diff) options=bru ;;
env) options=iu: ;;
find) options=HL ;;
grep) options=A:aB:C:cEe:Ff:HhiLlm:noqrsvwx ;;
gzip) options=123456789cdfknt ;;
head) options=0123456789c:n: ;;
ln) options=fns ;;
ls) options=1AadFilRrSt ;;
man) options=kM:w ;;
mkdir) options=m:p ;;
mkfifo) options=m: ;;
mktemp) options=dqu ;;
mv) options=finv ;;
od) options=A:bcdj:N:ot:vx ;;
paste) options=d:s ;;
rm) options=fiRr ;;
rmdir) options=p ;;
sed) options=Ee:f:n ;; # -i exists, but takes the next argument as a suffix
seq) options=f:s:w ;;
sort) options=bcdfk:mno:rst:u ;;
tail) options=0123456789c:Ffn: ;;
tee) options=ai ;;
touch) options=acmr:t: ;;
tr) options=Ccds ;;
uniq) options=cdf:s:u ;;
wc) options=clmw ;;
xargs) options=0I:L:n:P: ;;
*)
	# The user installed this program. It may be a script that needs the programs of its own system.
	read -r PATH <"${0%/*}/../PATH"
	exec "$real" "$@"
	;;
esac

check_sed_script() {
	case $1 in
	*\\[+?\|bdrsSwWx]*) refuse "a script cannot use the escapes of GNU sed: $1" ;;
	[0-9$]*[0-9$][aic][\ {]* | [0-9$][aic][\ {]* | *[0-9$][aic]\\[!"$newline"]*) refuse "a, i and c need a backslash and a new line: $1" ;;
	esac
}

check() {
	newline='
'
	sed_script=
	while getopts ":$options" option; do
		case $name:$option in
		*:\?) refuse "there is no such option, or it has another meaning: $*" ;;
		head:[cn]) case $OPTARG in 0 | *[!0-9]*) refuse "the count must be a positive number: $OPTARG" ;; esac ;;
		sed:[ef]) check_sed_script "$OPTARG"; sed_script=given ;;
		esac
	done
	# Options end at the first operand, so later ones would be taken for files.
	case " $* " in *" -- "*) late=allowed ;; *) late= ;; esac
	shift $((OPTIND - 1))
	case $name in
	env | tr | xargs) return ;; # their operands may start with a hyphen
	find) case ${1--} in -*) refuse "a path must come first" ;; esac ;;
	sed) [ "$sed_script" ] || check_sed_script "$1" ;;
	esac
	for operand; do
		case $name:$operand in
		find:-printf | find:-regextype | find:-executable | find:-readable | find:-writable) refuse "there is no $operand" ;;
		dd:status=* | dd:[io]flag=*) refuse "not every release has $operand" ;;
		find:* | seq:*) ;;
		*:-?*) [ "$late" ] || refuse "an option cannot follow an operand: $operand" ;;
		esac
	done
}

check "$@"
[ "$name" = wc ] || exec "$real" "$@"

# The wc of macOS pads its first count to eight columns.
counts=$("$real" "$@") || exit
while read -r first rest; do
	printf '%8s%s\n' "$first" "${rest:+ $rest}"
done <<END
$counts
END
