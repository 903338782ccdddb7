import {
  type CompatibilityLevel,
  type Schema,
  SchemaError,
  type SchemaRegistry,
  type SchemaToRegister,
} from '@millrace/registry'
import type { Incompatibility, ResolvedReference } from '@millrace/registry-server'
import { toRegister } from './given-schemas.ts'
import type { DirectorySchema } from './schema-directory.ts'

/** A directory's schemas, keyed by subject. */
export type SchemaDirectory = ReadonlyMap<string, DirectorySchema>

/**
 * Whether a schema references another schema file whose current content is not registered yet. The registry cannot
 * resolve such a reference, so it cannot check the schema.
 */
export function usesUnregistered(
  { references }: DirectorySchema,
  dir: SchemaDirectory,
  known: ReadonlyMap<string, number>,
): boolean {
  return references.some(({ subject = '' }) => dir.has(subject) && !known.has(subject))
}

/** Returns the schema with the text of its unregistered references inlined. */
export function withUnregistered(
  schema: DirectorySchema,
  dir: SchemaDirectory,
  known: ReadonlyMap<string, number>,
): SchemaToRegister {
  const { references = [], ...rest } = toRegister(schema, known)
  const filled = references.map((reference) => {
    const used = reference.version === undefined ? dir.get(reference.subject ?? '') : undefined
    // With `--reference`, a schema can refer to an earlier version of its own subject. Leave that reference alone, or
    // we would inline this file into itself.
    if (used === undefined || used.subject === schema.subject) return reference
    const { schema: text, references: inner = [] } = withUnregistered(used, dir, known)
    return { ...reference, schema: text, references: inner }
  })
  return { ...rest, references: filled }
}

/**
 * Checks the compatibility of a schema with an existing version, when the schema has unregistered references. The
 * registry cannot resolve those, so the check runs locally, using the rules of Millrace's registry.
 */
export async function compareUnregistered(
  admin: SchemaRegistry['admin'],
  {
    schema,
    dir,
    version,
    level,
  }: {
    readonly schema: DirectorySchema
    readonly dir: SchemaDirectory
    /** The version to compare with, or null to only parse the schema. */
    readonly version: number | null
    readonly level: CompatibilityLevel
  },
): Promise<Readonly<Record<'problems' | 'warnings', readonly Incompatibility[]>>> {
  const { byAge, InvalidSchema, LANGUAGES } = await import('@millrace/registry-server')
  const stored =
    version === null ? null : await admin.schemaWithId((await admin.schema(schema.subject, version)).id, schema.subject)
  try {
    const next = LANGUAGES[schema.type].parse(schema.schema, referencesInDirectory(schema, dir))
    if (stored === null) return { problems: [], warnings: [] }
    if (stored.type !== schema.type) {
      const description = `version ${version} is ${stored.type}, not ${schema.type}`
      return { problems: [{ type: 'TYPE_MISMATCH', path: '/', description }], warnings: [] }
    }
    const old = LANGUAGES[stored.type].parse(stored.text, resolveReferences(stored))
    const directions = [
      ...(/^(?:BACKWARD|FULL)/.test(level) ? [{ reader: next, writer: old }] : []),
      ...(/^(?:FORWARD|FULL)/.test(level) ? [{ reader: old, writer: next }] : []),
    ]
    const found = (about: 'problems' | 'warnings'): readonly Incompatibility[] =>
      directions.flatMap(({ reader, writer }) =>
        reader[about](writer).map((finding) => ({
          ...finding,
          description: byAge(finding.description, reader === next),
        })),
      )
    const problems = found('problems')
    return { problems, warnings: problems.length === 0 ? found('warnings') : [] }
  } catch (error) {
    if (error instanceof InvalidSchema) throw new SchemaError(error.message, 'Correct the schema.', error)
    throw error
  }
}

function referencesInDirectory({ references }: DirectorySchema, dir: SchemaDirectory): readonly ResolvedReference[] {
  return references.flatMap(({ name, subject = name }) => {
    const used = dir.get(subject)
    return used === undefined ? [] : [{ name, schema: used.schema, references: referencesInDirectory(used, dir) }]
  })
}

function resolveReferences({ references }: Schema): readonly ResolvedReference[] {
  return references.map(({ name, schema }) => ({ name, schema: schema.text, references: resolveReferences(schema) }))
}
