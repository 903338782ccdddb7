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
      const one = { subject, schema: await admin.schemaWithId(id, subject) }
      const problem = await findProblem(one)
      if (problem === null)
        schemas.push(options.latest === true ? one : { ...one, earlier: await otherVersions(admin, subject, id) })
      else {
        report(new Error(`${displayName(subject)} is skipped: ${problem}`))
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
    try {
      const schema = await admin.schemaWithId(id, subject)
      await typeScriptOf([{ subject, schema }])
      schemas.push(schema)
    } catch (error) {
      // A deleted version can refer to a schema that no longer exists.
      if (!(error instanceof SchemaError || (error instanceof RegistryError && error.status === 404))) throw error
      note(`Version ${version} of ${displayName(subject)} is skipped: ${displayName(error.message)}`)
    }
  }
  return schemas
}

/** Returns why a schema has no types, or null. A registry can hold invalid schemas. */
async function findProblem(schema: SubjectSchema): Promise<string | null> {
  try {
    await typeScriptOf([schema])
    return null
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error
    return displayName(error.message)
  }
}

function save(path: string, source: string): void {
  try {
    writeFileSync(path, source)
  } catch (error) {
    throw new MillraceError('IO_FAILED', `${path} cannot be written: ${(error as Error).message}`, { cause: error })
  }
}
