import { camelCase, compiledMeta, META_NAMES, type Option, type OptionValue } from '@millrace/schema-model'
import protobufjs, { type Field, type Type } from 'protobufjs'
import descriptor from 'protobufjs/ext/descriptor.js'

// Declare Confluent's custom options, so that compiled descriptors can be read and written with them.
const meta = new protobufjs.Type('ConfluentMeta')
  .add(new protobufjs.Field('doc', 1, 'string'))
  .add(new protobufjs.MapField('params', 2, 'string', 'string'))
  .add(new protobufjs.Field('tags', 3, 'string', 'repeated'))
descriptor.FileOptions.parent?.add(meta)
for (const [kind, name] of Object.entries(META_NAMES))
  descriptor[kind as keyof typeof META_NAMES].add(new protobufjs.Field(name, 1088, meta.name))

type Kind = `${'File' | 'Message' | 'Field' | 'Oneof' | 'Enum' | 'EnumValue' | 'Service' | 'Method'}Options`

/**
 * Compiles the standard Protobuf options that have valid values, as well as Confluent's custom options. Other custom
 * options are dropped, because they cannot be compiled without their declarations.
 */
export function knownOptions(kind: Kind, options: readonly Option[]): { readonly options?: object } {
  const known: Record<string, unknown> = { ...compiledMeta(options) }
  for (const { name, value } of options) if (!name.includes('(')) set(known, descriptor[kind], name.split('.'), value)
  return Object.keys(known).length === 0 ? {} : { options: known }
}

function set(message: Record<string, unknown>, type: Type, path: readonly string[], value: OptionValue): void {
  const [first = '', ...inside] = path
  const name = camelCase(first)
  const field = Object.hasOwn(type.fields, name) ? type.fields[name]?.resolve() : undefined
  if (field === undefined) return
  if (inside.length > 0) {
    const inner = { ...(message[name] as object | undefined) }
    if (isMessage(field) && !field.repeated) set(inner, field.resolvedType, inside, value)
    message[name] = inner
    return
  }
  const values = (value.kind === 'list' ? value.values : [value]).map((item) => convertValue(field, item))
  const fitting = values.filter((item) => item !== undefined)
  // A repeated option may be set several times.
  if (field.repeated) for (const item of fitting) ((message[name] ??= []) as unknown[]).push(item)
  else if (fitting.length > 0) message[name] = fitting.at(-1)
}

function isMessage(field: Field): field is Field & { resolvedType: Type } {
  return field.resolvedType !== null && 'fields' in field.resolvedType
}

function convertValue(field: Field, value: OptionValue): unknown {
  if (isMessage(field)) {
    if (value.kind !== 'message') return undefined
    const inner: Record<string, unknown> = {}
    for (const member of value.members) set(inner, field.resolvedType, [member.name], member.value)
    return inner
  }
  if (value.kind !== 'word' && value.kind !== 'text') return undefined
  if (field.type === 'bool') return value.text === 'true'
  const { resolvedType } = field
  return resolvedType !== null && 'values' in resolvedType && !Object.hasOwn(resolvedType.values, value.text)
    ? undefined
    : value.text
}
