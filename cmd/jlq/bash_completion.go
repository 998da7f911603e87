package main

// bashWords stands in for two functions of the package bash-completion, which
// many containers and servers do not have. The words are those of bash, joined
// again where it broke them at = and : and so without a blank between.
const bashWords = `__jlq_words()
{
    if declare -F _get_comp_words_by_ref >/dev/null 2>&1; then
        _get_comp_words_by_ref "$@" cur prev words cword
        return
    fi
    local i word line=${COMP_LINE:0:COMP_POINT} blank=yes
    words=()
    for ((i = 0; i <= COMP_CWORD; i++)); do
        word=${COMP_WORDS[i]}
        if ((i == COMP_CWORD)); then
            word=$line
        fi
        if [[ -n $blank ]]; then
            words+=("$word")
        else
            words[${#words[@]}-1]+=$word
        fi
        line=${line#"$word"}
        blank=${line%%[! 	]*}
        line=${line#"$blank"}
    done
    cword=$((${#words[@]} - 1))
    cur=${words[cword]} prev=${words[cword - 1]}
}

__jlq_filedir()
{
    if declare -F _filedir >/dev/null 2>&1; then
        _filedir "$@"
        return
    fi
    local name ending=${1%|} IFS=$'\n'
    compopt -o filenames 2>/dev/null
    COMPREPLY=()
    for name in $(compgen -f -- "$cur"); do
        if [[ -d $name || -z $ending || $ending != -d && $name =~ \.($ending)$ ]]; then
            COMPREPLY+=("$name")
        fi
    done
}

`

// bashEdits are applied to cobra's script in order.
var bashEdits = []scriptEdit{
	{"_get_comp_words_by_ref", "__jlq_words"},
	{"_filedir", "__jlq_filedir"},
	// Times and ids contain @, where bash would break words.
	{"__jlq_debug()", "COMP_WORDBREAKS=${COMP_WORDBREAKS//@/}\n\n" + bashWords + "__jlq_debug()"},
	// Candidates repeat the typed part of an expression, which must stay quoted.
	{`COMPREPLY[0]=$(printf "%q" "${COMPREPLY[0]}")`, `COMPREPLY[0]=$(printf "%q" "${COMPREPLY[0]}")
        elif (( ${#COMPREPLY[@]} > 1 && COMP_TYPE != 63 )); then
            # Unless bash only lists them, it inserts their common prefix.
            IFS=$'\n' read -ra COMPREPLY -d '' < <(printf "%q\n" "${COMPREPLY[@]}")`},
}
