import { pluralize, MillraceError } from '@millrace/base'
import { SchemaError, type SubjectSchema, typeScriptOf } from '@millrace/registry'
import { writeFileSync } from 'node:fs'
import { commandProcess } from '../../command-process.ts'
import { report } from '../../failure.ts'
import { note, printJson, displayName, writeOut } from '../../output.ts'
import { type RegistryOptions, withRegistry } from '../../schemas/registry-access.ts'

interface TypesOptions extends RegistryOptions {
  readonly output?: string
}

/** Generates TypeScript types for the latest schemas of the given subjects, or of all subjects by default. */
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
      if (await isUsable(one)) schemas.push(one)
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

/** Whether types can be generated for a schema. A registry can hold invalid schemas, which are reported and skipped. */
async function isUsable(schema: SubjectSchema): Promise<boolean> {
  try {
    await typeScriptOf([schema])
    return true
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error
    report(new Error(`${displayName(schema.subject)} is skipped: ${displayName(error.message)}`))
    commandProcess().exitCode = 1
    return false
  }
}

function save(path: string, source: string): void {
  try {
    writeFileSync(path, source)
  } catch (error) {
    throw new MillraceError('IO_FAILED', `${path} cannot be written: ${(error as Error).message}`, { cause: error })
  }
}
