/**
 * Formats a schema for display. JSON is indented without being parsed, so literals stay exactly as written, even
 * numbers that JavaScript would round.
 */
export function schemaText({ type, schema }: { readonly type: string; readonly schema: string }): string {
  return type === 'PROTOBUF' ? schema.trimEnd() : indentedJson(schema)
}

const TOKENS = /"(?:[^"\\]|\\.)*"|[[\]{},:]|[^\s[\]{},:"]+/g

/** The maximum length of an indented schema. Indentation can make a deeply nested schema thousands of times larger. */
const MAX_CHARACTERS = 4_000_000

/** Indents JSON, or returns it unchanged if the result would be too long. */
function indentedJson(text: string): string {
  const tokens = text.match(TOKENS) ?? []
  let indent = ''
  let written = ''
  for (const [at, token] of tokens.entries()) {
    if (written.length > MAX_CHARACTERS) return text
    const next = tokens[at + 1]
    if (token === '{' || token === '[') {
      const isEmpty = next === '}' || next === ']'
      indent += '  '
      written += isEmpty ? token : `${token}\n${indent}`
    } else if (token === '}' || token === ']') {
      indent = indent.slice(2)
      const before = tokens[at - 1]
      written += before === '{' || before === '[' ? token : `\n${indent}${token}`
    } else if (token === ',') written += `,\n${indent}`
    else written += token === ':' ? ': ' : token
  }
  return written
}
