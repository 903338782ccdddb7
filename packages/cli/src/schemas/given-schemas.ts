import { commandText } from '@millrace/base'
import type { SchemaToRegister } from '@millrace/registry'
import { existsSync } from 'node:fs'
import { UsageError } from '../failure.ts'
import type { RegistryOptions } from './registry-access.ts'
import { isDirectory, readSchemaFile, parseReferences } from './schema-files.ts'
import { type DirectorySchema, readSchemaDirectory } from './schema-directory.ts'

export interface GivenOptions extends RegistryOptions {
  readonly type?: string
  readonly reference?: readonly string[]
}

/** Reads the schemas that a command was given as `SUBJECT FILE...` or `DIRECTORY`. */
export function givenSchemas(
  command: string,
  first: string,
  files: readonly string[],
  { type, reference }: GivenOptions,
): readonly DirectorySchema[] {
  if (files.length === 0 && isDirectory(first)) {
    if (type === undefined && reference === undefined) return readSchemaDirectory(first)
    throw new UsageError(
      '--type and --reference cannot be used with a directory.',
      'Types are inferred from file extensions, and references from the schemas.',
    )
  }
  if (files.length === 0)
    throw existsSync(first)
      ? new UsageError(
          'No subject was given.',
          `Write it before the file: ${command} orders-value ${commandText(first)}`,
        )
      : new UsageError('No file was given.', `Give one with the schema: ${command} ${commandText(first)} order.avsc`)
  const dir = files.find(isDirectory)
  if (dir !== undefined)
    throw new UsageError(
      `${dir} is a directory.`,
      `Pass it as the only argument, and each file name is used as the subject: ${command} ${commandText(dir)}`,
    )
  const references = parseReferences(reference)
  return files.map((path) => ({ ...readSchemaFile(path, type), subject: first, references }))
}

/**
 * Prepares a schema for registration. Its references are resolved with `versions`, which maps each subject registered
 * so far to its version.
 */
export function toRegister(
  { type, schema, references }: DirectorySchema,
  versions: ReadonlyMap<string, number>,
): SchemaToRegister {
  const pinned = references.map((reference) => {
    const version = reference.version ?? versions.get(reference.subject ?? reference.name)
    return version === undefined ? reference : { ...reference, version }
  })
  return { type, schema, references: pinned }
}
