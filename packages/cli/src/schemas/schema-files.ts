import type { SchemaReference, SchemaType } from '@millrace/registry'
import { readdirSync, statSync } from 'node:fs'
import { basename, extname, join } from 'node:path'
import { UsageError } from '../failure.ts'
import { readText } from '../text-encoding.ts'

/** How people write the languages of schemas in options. The registry's own names are known, too. */
const TYPES: Readonly<Record<string, SchemaType>> = {
  avro: 'AVRO',
  protobuf: 'PROTOBUF',
  proto: 'PROTOBUF',
  'json-schema': 'JSON',
  jsonschema: 'JSON',
  json: 'JSON',
}

const ENDINGS: Readonly<Record<string, SchemaType>> = { '.avsc': 'AVRO', '.proto': 'PROTOBUF', '.json': 'JSON' }

/** Types that a JSON schema cannot have. */
const OF_AVRO: ReadonlySet<unknown> = new Set(['record', 'error', 'enum', 'fixed'])

export function schemaTypeOf(option: string, name: string): SchemaType {
  const type = Object.hasOwn(TYPES, name.toLowerCase()) ? TYPES[name.toLowerCase()] : undefined
  if (type !== undefined) return type
  throw new UsageError(`${option}: "${name}" is unknown.`, 'Use avro, protobuf or json-schema.')
}

export interface SchemaFile {
  readonly path: string
  readonly type: SchemaType
  readonly schema: string
  readonly references: readonly SchemaReference[]
}

/** Reads a schema. Its type is inferred from the file extension, unless `type` gives it. */
export function readSchemaFile(path: string, type?: string): SchemaFile {
  const schema = textIn(path)
  const known = type === undefined ? typeByEnding(path, schema) : schemaTypeOf('--type', type)
  return { path, type: known, schema, references: [] }
}

function textIn(path: string): string {
  try {
    return readText(path)
  } catch (error) {
    throw new UsageError(
      `${path} cannot be read: ${(error as Error).message}`,
      'Give the path of a file with a schema.',
    )
  }
}

function typeByEnding(path: string, schema: string): SchemaType {
  const type = ENDINGS[extname(path).toLowerCase()]
  if (type === undefined)
    throw new UsageError(
      `The schema type of ${path} is unknown.`,
      'Specify --type avro, protobuf or json-schema, or use the extension .avsc, .proto or .json.',
    )
  // Many keep Avro schemas in .json files.
  return type === 'JSON' && isAvro(schema) ? 'AVRO' : type
}

function isAvro(schema: string): boolean {
  try {
    return OF_AVRO.has((JSON.parse(schema) as { readonly type?: unknown } | null)?.type)
  } catch {
    return false
  }
}

/** The schemas in a directory and its subdirectories. */
export function schemaFilesIn(dir: string): readonly string[] {
  const paths = readdirSync(dir, { recursive: true, encoding: 'utf8' })
  const found = paths.filter(
    (path) => ENDINGS[extname(path).toLowerCase()] !== undefined && !/(?:^|[\\/])(?:\.|node_modules[\\/])/.test(path),
  )
  if (found.length === 0)
    throw new UsageError(`${dir} has no schemas.`, 'Schema files have the extension .avsc, .proto or .json.')
  return found.filter((path) => !isDirectory(join(dir, path))).toSorted()
}

export function isDirectory(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() === true
}

/** `shop/orders-value.avsc` is the schema of `shop/orders-value`. */
export function subjectOfFile(path: string): string {
  const name = basename(path, extname(path))
  return path.slice(0, path.length - basename(path).length).replaceAll('\\', '/') + name
}

/** Reads `NAME`, `NAME=SUBJECT` or `NAME=SUBJECT:VERSION`. */
export function referencesOf(options: readonly string[] = []): readonly SchemaReference[] {
  return options.map((text) => {
    const [, name = '', , subject = name, version] = /^([^=]+)(=(.+?)(?::(\d+))?)?$/.exec(text) ?? []
    if (name === '')
      throw new UsageError(`--reference: "${text}" is not NAME=SUBJECT.`, 'Use, for example, shop.Money=money:1.')
    return { name, subject, ...(version !== undefined && { version: Number(version) }) }
  })
}
