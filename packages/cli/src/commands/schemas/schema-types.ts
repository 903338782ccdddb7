import { pluralize, MillraceError } from '@millrace/base'
import {
  type RegistryAdmin,
  RegistryError,
  type Schema,
  SchemaError,
  type SubjectSchema,
  typeScriptOf,
} from '@millrace/registry'
import { writeFileSync } from 'node:fs'
import { commandProcess } from '../../command-process.ts'
import { report } from '../../failure.ts'
import { note, printJson, displayName, writeOut } from '../../output.ts'
import { type RegistryOptions, withRegistry } from '../../schemas/registry-access.ts'

interface TypesOptions extends RegistryOptions {
  readonly output?: string
  readonly latest?: boolean
}

/** Generates TypeScript types for the records of the given subjects, or of all subjects by default. */
export async function writeSchemaTypes(
  subjects: readonly string[],
  { output, ...options }: TypesOptions,
): Promise<void> {
  const { source, names } = await withRegistry(options, async ({ admin }) => {
    const latest =
      subjects.length === 0
        ? await admin.latestSchemas()
        : await Promise.all([...new Set(subjects)].map((subject) => admin.schema(subject)))
    const schemas: SubjectSchema[] = []
    for (const { subject, id } of latest) {
      const schema = await readSchema(admin, subject, id)
      if (!(schema instanceof Error))
        schemas.push({
          subject,
          schema,
          earlier: options.latest === true ? [] : await otherVersions(admin, subject, id),
        })
      else {
        report(new Error(`${displayName(subject)} is skipped: ${displayName(schema.message)}`))
        commandProcess().exitCode = 1
      }
    }
    return { source: await typeScriptOf(schemas), names: schemas.map(({ subject }) => subject) }
  })
  if (output !== undefined) {
    save(output, source)
    note(`Wrote the types of ${pluralize(names.length, 'subject')} to ${displayName(output)}.`)
  }
  if (options.json === true) printJson({ subjects: names, ...(output === undefined ? { source } : { output }) })
  else if (output === undefined) await writeOut(source)
}

/** Returns the versions of a subject other than the latest, newest first, whose records a format can decode. */
async function otherVersions(admin: RegistryAdmin, subject: string, latestId: number): Promise<readonly Schema[]> {
  const schemas: Schema[] = []
  for (const { id, version } of (await admin.allVersions(subject)).toReversed()) {
    if (id === latestId) continue
    const schema = await readSchema(admin, subject, id)
    if (schema instanceof Error)
      note(`Version ${version} of ${displayName(subject)} is skipped: ${displayName(schema.message)}`)
    else schemas.push(schema)
  }
  return schemas
}

/** Returns a schema, or why it has no types. It may be invalid, or refer to a schema that no longer exists. */
async function readSchema(admin: RegistryAdmin, subject: string, id: number): Promise<Schema | Error> {
  try {
    const schema = await admin.schemaWithId(id, subject)
    await typeScriptOf([{ subject, schema }])
    return schema
  } catch (error) {
    if (error instanceof SchemaError || (error instanceof RegistryError && error.status === 404)) return error
    throw error
  }
}

function save(path: string, source: string): void {
  try {
    writeFileSync(path, source)
  } catch (error) {
    throw new MillraceError('IO_FAILED', `${path} cannot be written: ${(error as Error).message}`, { cause: error })
  }
}
