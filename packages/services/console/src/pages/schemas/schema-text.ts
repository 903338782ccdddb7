/** The text of a schema for users. JSON gets line breaks; its numbers and texts stay as they are written, also those that JavaScript cannot hold. */
export function schemaText({ type, schema }: { readonly type: string; readonly schema: string }): string {
  return type === 'PROTOBUF' ? schema.trimEnd() : indentedJson(schema)
}

const TOKENS = /"(?:[^"\\]|\\.)*"|[[\]{},:]|[^\s[\]{},:"]+/g

/** The indentation of a deep schema can need thousands of times as much as the schema itself. */
const MAX_CHARACTERS = 4_000_000

/** JSON with line breaks; as it is if that would be too long. */
export function indentedJson(text: string): string {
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
