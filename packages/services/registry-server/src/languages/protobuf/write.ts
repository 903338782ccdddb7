import {
  type Enum,
  escapeText,
  type Extension,
  type Field,
  InvalidSchema,
  type Message,
  type Method,
  type Oneof,
  type Option,
  type OptionValue,
  type ProtoFile,
  type Service,
  withoutIndexes,
} from '@millrace/schema-model'

/** The most spaces that indentation may add to a file, summed over all lines. This is twice the maximum record size. */
const MAX_INDENTATION = 2 << 20

/** Formats a file as Confluent's registry stores it: declarations in a fixed order, indented by two spaces. */
export function writeProto(file: ProtoFile): string {
  if (estimateIndentation(file, -1) > MAX_INDENTATION)
    throw new InvalidSchema(
      'the .proto file is too large when it is indented: nest fewer messages, or shorten comments',
    )
  const syntax = file.syntax === null ? '' : `syntax = "${file.syntax}";\n`
  const edition = file.edition === null ? '' : `edition = "${file.edition}";\n`
  const space = file.package === '' ? '' : `package ${file.package};\n`
  return (
    syntax +
    edition +
    space +
    section(file.imports, ({ path, kind }) => `import ${kind}${kind === '' ? '' : ' '}${quote(path)};\n`) +
    section(file.options, optionStatement) +
    section(file.types, typeText) +
    section(file.extensions, extensionText) +
    section(file.services, serviceText)
  )
}

/**
 * Formats a file as earlier releases did. They omitted message index annotations, wrote bytes as characters, and
 * indented after Unicode line separators.
 */
export function writeLegacyProto(file: ProtoFile): string {
  const plain = JSON.stringify(file, (key, value: unknown) => (key === 'bytes' ? undefined : value))
  return withoutIndexes(writeProto(JSON.parse(plain) as ProtoFile)).replaceAll(
    /( {0,32})[^\n\r]*/g,
    (line, spaces: string) => line.replaceAll(/[\u2028\u2029]/g, `$&${spaces}`),
  )
}

/**
 * Estimates how many spaces of indentation a syntax tree needs when it is formatted. Each array element counts as one
 * line, indented one level deeper than its parent.
 */
function estimateIndentation(part: unknown, level: number): number {
  if (typeof part !== 'object' || part === null) return 0
  if (Array.isArray(part))
    return part.reduce(
      (sum: number, child: unknown) => sum + 2 * (level + 1) + estimateIndentation(child, level + 1),
      0,
    )
  const { comment = '' } = part as { readonly comment?: string }
  const own = 2 * level * (comment.match(/[\n\r\u2028\u2029]/g)?.length ?? 0)
  return Object.values(part).reduce((sum: number, child: unknown) => sum + estimateIndentation(child, level), own)
}

/** Formats declarations with a blank line before them. */
function section<T>(parts: readonly T[], text: (part: T) => string): string {
  return parts.length === 0 ? '' : `\n${parts.map(text).join('')}`
}

/** Like `section`, but indented for use inside a block. Directly after the opening brace, it leaves no blank line. */
function members<T>(parts: readonly T[], text: (part: T) => string): string {
  return parts.length === 0 ? '' : `\n${indent(parts.map(text).join(''))}`
}

/**
 * Indents every line, including empty lines, as Confluent's registry does. Unicode line separators may occur in
 * strings, and do not start a line.
 */
function indent(text: string): string {
  return text.replaceAll(/(?<![^\n\r])(?=[^])/g, '  ')
}

function typeText(type: Message | Enum): string {
  return type.kind === 'enum' ? enumText(type) : commentText(type) + messageText(headText(type), type)
}

function headText({ visibility, kind, name }: Message | Enum): string {
  return `${visibility === undefined ? '' : `${visibility} `}${kind} ${name}`
}

function messageText(head: string, message: Message): string {
  const content = [
    members(message.reserved, (ranges) => `reserved ${ranges};\n`),
    members(message.options, optionStatement),
    members(
      message.fields.filter(({ group }) => group === null),
      fieldText,
    ),
    members(message.oneofs, oneofText),
    members(
      message.fields.filter(({ group }) => group !== null),
      fieldText,
    ),
    members(message.ranges, (ranges) => `extensions ${ranges};\n`),
    members(message.types, typeText),
    members(message.extensions, extensionText),
  ]
  return `${head} {${content.join('')}}\n`
}

function fieldText(field: Field): string {
  const label = field.label === null ? '' : `${field.label} `
  const options = optionsText(field.options)
  if (field.group !== null)
    return commentText(field) + messageText(`${label}group ${field.name} = ${field.number}${options}`, field.group)
  return `${commentText(field)}${label}${field.type} ${field.name} = ${field.number}${options};\n`
}

function oneofText(oneof: Oneof): string {
  return (
    commentText(oneof) +
    `oneof ${oneof.name} {${members(oneof.options, optionStatement)}${members(oneof.fields, fieldText)}}\n`
  )
}

function enumText(type: Enum): string {
  const content = [
    ...type.reserved.map((ranges) => `reserved ${ranges};\n`),
    ...type.options.map(optionStatement),
    ...type.values.map(
      (value) => `${commentText(value)}${value.name} = ${value.number}${optionsText(value.options)};\n`,
    ),
  ]
  return `${commentText(type)}${headText(type)} {${members(content, (line) => line)}}\n`
}

function extensionText(extension: Extension): string {
  return `${commentText(extension)}extend ${extension.name} {${members(extension.fields, fieldText)}}\n`
}

function serviceText(service: Service): string {
  const content = members(service.options, optionStatement) + members(service.methods, methodText)
  return `${commentText(service)}service ${service.name} {${content}}\n`
}

function methodText(method: Method): string {
  const input = `${method.isInputStream ? 'stream ' : ''}${method.input}`
  const output = `${method.isOutputStream ? 'stream ' : ''}${method.output}`
  const head = `${commentText(method)}rpc ${method.name} (${input}) returns (${output})`
  if (method.options.length === 0) return `${head};\n`
  return `${head} {\n${indent(method.options.map(optionStatement).join(''))}};\n`
}

function commentText({ comment }: { readonly comment: string }): string {
  return comment === '' ? '' : `${comment.replaceAll(/^/gm, '// ')}\n`
}

function optionStatement(option: Option): string {
  return `option ${optionText(option)};\n`
}

function optionsText(options: readonly Option[]): string {
  if (options.length === 0) return ''
  const [only] = options
  if (options.length === 1 && only !== undefined) return ` [${optionText(only)}]`
  return ` [\n${indent(`${options.map(optionText).join(',\n')}\n`)}]`
}

function optionText({ name, value }: Option): string {
  return `${name} = ${valueText(value)}`
}

function valueText(value: OptionValue): string {
  if (value.kind === 'text')
    return value.bytes === undefined ? quote(value.text) : `"${escapeText(value.bytes, /[^ -~]|["\\]/g)}"`
  if (value.kind === 'list') return enclose('[', value.values.map(valueText), ']')
  if (value.kind === 'message') return enclose('{', value.members.map(memberText), '}')
  return value.text
}

function memberText({ name, value }: Option): string {
  return `${name}: ${valueText(value)}`
}

function enclose(open: string, parts: readonly string[], close: string): string {
  return parts.length === 0 ? open + close : `${open}\n${indent(`${parts.join(',\n')}\n`)}${close}`
}

function quote(text: string): string {
  // eslint-disable-next-line no-control-regex
  return `"${escapeText(text, /["\\\x00-\x1f\x7f]/g)}"`
}
