import type { SchemaReference, SchemaType } from '@millrace/registry'
import { join, posix } from 'node:path'
import { UsageError } from '../failure.ts'
import { readSchemaFile, type SchemaFile, listSchemaFiles, subjectOfFile } from './schema-files.ts'

/** A schema file in a directory, with the subject derived from its file name. */
export interface DirectorySchema extends SchemaFile {
  readonly subject: string
}

interface Names {
  /** The names by which other files can reference this schema. */
  readonly own: readonly string[]
  /** The names of other schemas that this one uses. */
  readonly used: readonly string[]
}

/** Reads the schemas in a directory and resolves the references between them. Returns them in dependency order. */
export function readSchemaDirectory(dir: string): readonly DirectorySchema[] {
  const files = listSchemaFiles(dir).map((path) => {
    const file = readSchemaFile(join(dir, path))
    return { ...file, subject: subjectOfFile(path), names: collectNames(file, path.replaceAll('\\', '/')) }
  })
  const subjects = new Map<string, string>()
  for (const { subject, path } of files) {
    const other = subjects.get(subject)
    if (other !== undefined)
      throw new UsageError(`${other} and ${path} are both named after the subject ${subject}.`, 'Rename one of them.')
    subjects.set(subject, path)
  }
  const ordered: DirectorySchema[] = []
  const open = new Set<string>()
  const add = ({ names, ...file }: (typeof files)[number]): void => {
    if (ordered.some(({ path }) => path === file.path)) return
    if (open.has(file.path))
      throw new UsageError(`${[...open].join(', ')} have a circular reference.`, 'Put their schemas into one file.')
    open.add(file.path)
    const references = names.used.flatMap((name): readonly SchemaReference[] => {
      const used = files.find(
        (other) => other.type === file.type && other.path !== file.path && other.names.own.includes(name),
      )
      if (used === undefined) return []
      add(used)
      return [{ name, subject: used.subject }]
    })
    open.delete(file.path)
    ordered.push({ ...file, references })
  }
  for (const file of files) add(file)
  return ordered
}

function collectNames({ type, schema }: SchemaFile, path: string): Names {
  try {
    return NAMES[type](schema, path)
  } catch {
    // Ignore a schema that does not parse. The registry will report the error.
    return { own: [], used: [] }
  }
}

const NAMES: Readonly<Record<SchemaType, (schema: string, path: string) => Names>> = {
  AVRO: (schema) => {
    const own = new Set<string>()
    const used = new Set<string>()
    collectAvro(JSON.parse(schema), '', { own, used })
    return { own: [...own], used: [...used].filter((name) => !own.has(name)) }
  },
  PROTOBUF: (schema, path) => {
    const code = schema.replaceAll(/\/\*[^]*?\*\/|\/\/.*/g, '')
    const imports = code.matchAll(/(?:^|;)\s*import\s+(?:public\s+|weak\s+)?["']([^"']+)["']/g)
    return { own: [path], used: Array.from(imports, ([, name = '']) => name) }
  },
  JSON: (schema, path) => {
    const json = JSON.parse(schema) as { readonly $id?: unknown }
    const id = typeof json.$id === 'string' ? json.$id.replace(/#$/, '') : null
    const used = new Set(findReferences(json))
    // A reference is relative to the schema's `$id`, or to its file if it has no `$id`.
    return { own: [path, posix.basename(path), ...(id === null ? [] : [id])], used: [...used] }
  },
}

const PRIMITIVES = new Set(['null', 'boolean', 'int', 'long', 'float', 'double', 'bytes', 'string'])

interface AvroNames {
  readonly own: Set<string>
  readonly used: Set<string>
}

function collectAvro(schema: unknown, space: string, names: AvroNames): void {
  if (typeof schema === 'string') {
    if (!PRIMITIVES.has(schema)) names.used.add(schema.includes('.') || space === '' ? schema : `${space}.${schema}`)
    return
  }
  if (Array.isArray(schema)) return schema.forEach((branch) => collectAvro(branch, space, names))
  if (typeof schema !== 'object' || schema === null) return
  const { type, name, namespace, fields, items, values } = schema as Readonly<Record<string, unknown>>
  if (typeof name === 'string' && typeof type === 'string' && /^(?:record|error|enum|fixed)$/.test(type)) {
    const around = typeof namespace === 'string' ? namespace : space
    const full = name.includes('.') || around === '' ? name : `${around}.${name}`
    names.own.add(full)
    const inner = full.split('.').slice(0, -1).join('.')
    if (Array.isArray(fields))
      for (const field of fields as readonly { readonly type?: unknown }[]) collectAvro(field.type, inner, names)
  } else if (type === 'array') collectAvro(items, space, names)
  else if (type === 'map') collectAvro(values, space, names)
  else collectAvro(type, space, names)
}

/** The documents that a JSON schema refers to. */
function findReferences(part: unknown): readonly string[] {
  if (typeof part !== 'object' || part === null) return []
  const found = Object.values(part).flatMap(findReferences)
  const { $ref } = part as { readonly $ref?: unknown }
  const [document = ''] = typeof $ref === 'string' ? $ref.split('#') : []
  return document === '' ? found : [document, ...found]
}
