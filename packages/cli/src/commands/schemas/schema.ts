import { isRetriable, type MillraceError, namedCommand } from '@millrace/base'
import { schemaText } from '@millrace/operations'
import { type RegisteredSchema, RegistryError, SchemaError, type SchemaRegistry } from '@millrace/registry'
import { commandProcess } from '../../command-process.ts'
import { confirm, type ConfirmOptions } from '../../confirm.ts'
import { report, UsageError } from '../../failure.ts'
import { exactText, note, print, printError, printJson, displayName } from '../../output.ts'
import { printTable } from '../../tables.ts'
import { type GivenOptions, givenSchemas, toRegister } from '../../schemas/given-schemas.ts'
import { toCliError, type RegistryOptions, withRegistry } from '../../schemas/registry-access.ts'
import type { DirectorySchema } from '../../schemas/schema-directory.ts'

/** Lists the subjects with their latest schema. */
export async function listSchemas(options: RegistryOptions): Promise<void> {
  const schemas = await withRegistry(options, ({ admin }) => admin.latestSchemas())
  if (options.json === true)
    return schemas.forEach(({ subject, version, id, type, references }) =>
      printJson({ subject, version, id, type, references }),
    )
  if (schemas.length === 0)
    return note('There are no schemas. Register one with: millrace schema register SUBJECT FILE')
  const rows = schemas.map(({ subject, type, version, id }) => [subject, type, version, id])
  printTable(['SUBJECT', 'TYPE', 'VERSION', 'ID'], rows)
}

export interface ShowOptions extends RegistryOptions {
  readonly version?: number
  readonly id?: number
}

/** Prints a schema. Its metadata goes to standard error, so that standard output can be redirected to a file. */
export async function showSchema(subject: string | undefined, options: ShowOptions): Promise<void> {
  if ((subject === undefined) === (options.id === undefined))
    throw new UsageError(
      subject === undefined ? 'No subject was given.' : '--id cannot be combined with a subject.',
      'Use millrace schema show SUBJECT, or --id with the id that a record has.',
    )
  if (options.id !== undefined && options.version !== undefined)
    throw new UsageError('--id and --version cannot be combined.', 'An id already identifies one schema.')
  await withRegistry(options, async ({ admin }) => {
    if (subject === undefined) return showWithId(admin, options)
    const schema = await admin.schema(subject, options.version ?? 'latest')
    if (options.json === true) return printJson(schema)
    const { id, version, references } = schema
    const uses = references.map(
      (reference) => `${reference.name} (version ${reference.version} of ${reference.subject})`,
    )
    printError(`Version ${version} of ${displayName(subject)}, id ${id}, ${schema.type}`)
    printError(uses.length === 0 ? '\n' : `, uses ${displayName(uses.join(', '))}\n`)
    printSchema(schema)
  })
}

async function showWithId(admin: SchemaRegistry['admin'], { id = 0, json }: ShowOptions): Promise<void> {
  const { type, text, references } = await admin.schemaWithId(id)
  if (json === true) return printJson({ id, type, schema: text, references: references.map(({ name }) => ({ name })) })
  printSchema({ type, schema: text })
}

function printSchema(schema: Pick<RegisteredSchema, 'type' | 'schema'>): void {
  commandProcess().stdout.write(exactText(`${schemaText(schema)}\n`, '\n\t'))
}

/**
 * Registers the given files under one subject, in order. Given a directory, registers each of its files under a subject
 * named after the file.
 */
export async function registerSchemas(first: string, files: readonly string[], options: GivenOptions): Promise<void> {
  const given = givenSchemas('millrace schema register', first, files, options)
  await withRegistry(options, async ({ admin }) => {
    const versions = new Map<string, number>()
    for (const entry of given)
      await eachSchema(entry, options, async () => {
        const { subject, path } = entry
        const schema = toRegister(entry, versions)
        const before = await admin.find(subject, schema)
        const id = await admin.register(subject, schema)
        const version = (before ?? (await admin.find(subject, schema)))?.version ?? null
        if (version !== null) versions.set(subject, version)
        const warnings = await admin.checkUsable(schema).then(() => [], unusableWarnings)
        if (options.json === true)
          return printJson({
            subject,
            file: path,
            id,
            version,
            registered: before === null,
            ...(warnings.length > 0 && { warnings }),
          })
        const what = version === null ? `id ${id}` : `version ${version}, id ${id}`
        print(`${subject} ${before === null ? 'has a new schema' : 'has this schema already'}: ${what}\n`)
        for (const warning of warnings) printError(`Warning: ${displayName(warning)}\n`)
      })
  })
}

/** A registry accepts a schema that other clients can use, such as one with a pattern that only Java knows. */
function unusableWarnings(error: unknown): readonly string[] {
  if (!(error instanceof SchemaError)) throw error
  return [`${error.message}. Brokers do not check this, and Millrace's producers cannot write with the schema.`]
}

/**
 * Runs an action for one schema of a list. If the registry rejects the schema, sets exit code 1 and lets the remaining
 * schemas proceed.
 */
export async function eachSchema(
  { subject, path }: DirectorySchema,
  { json }: RegistryOptions,
  use: () => Promise<void>,
): Promise<void> {
  try {
    await use()
  } catch (error) {
    if (isRetriable(error) || !(error instanceof RegistryError || error instanceof SchemaError)) throw error
    const { message, fix } = toCliError(error) as MillraceError
    if (json === true) printJson({ subject, file: path, error: message })
    report(Object.assign(new Error(`${displayName(path)}: ${message}`), { fix }))
    commandProcess().exitCode = 1
  }
}

export interface DeleteOptions extends RegistryOptions, ConfirmOptions {
  readonly version?: number
  readonly permanent?: boolean
  readonly ifExists?: boolean
}

/** The registry's error codes for an unknown subject or version. */
const GONE: ReadonlySet<number> = new Set([40401, 40402])
const DELETED: ReadonlySet<number> = new Set([40404, 40406])

/**
 * Deletes a subject or one version. A `permanent` deletion takes two steps (soft, then hard), and can be rerun if it
 * was interrupted between them.
 */
export async function deleteSchema(subject: string, options: DeleteOptions): Promise<void> {
  const { version, permanent = false, ifExists = false, json } = options
  const what = version === undefined ? displayName(subject) : `version ${version} of ${displayName(subject)}`
  const effects = () => [
    `Producers will no longer find ${what} in the registry.`,
    permanent
      ? 'Records that were written with it can never be decoded again, unless another subject has the same schema.'
      : 'Records that were written with it stay readable.',
  ]
  if (!(await confirm(options, { question: `Delete ${what}?`, effects }))) return
  await withRegistry(options, async ({ admin }) => {
    const step = async (last: boolean): Promise<boolean> => {
      try {
        if (version === undefined) await admin.deleteSubject(subject, { permanent: last })
        else await admin.deleteVersion(subject, version, { permanent: last })
        return true
      } catch (error) {
        const code = error instanceof RegistryError ? error.code : 0
        if (DELETED.has(code) ? !last && (permanent || ifExists) : GONE.has(code) && (ifExists || (permanent && !last)))
          return false
        throw error
      }
    }
    const wasThere = await step(false)
    const deleted = permanent ? await step(true) : wasThere
    if (json === true) return printJson({ subject, ...(version !== undefined && { version }), permanent, deleted })
    if (!deleted) return print(`There is no ${what}.\n`)
    if (permanent) return print(`Deleted ${what} permanently.\n`)
    print(`Deleted ${what}. Records that were written with it can still be read.\n`)
    const only = version === undefined ? '' : ` --version ${version}`
    note(`To delete it permanently: ${namedCommand('schema delete', subject, only.trim(), '--permanent')}`)
  })
}
