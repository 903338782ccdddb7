import { MillraceError, parseProperties } from '@millrace/base'
import { readText } from '../text-encoding.ts'

/**
 * Settings that an HTTP server of the command line has in common with nodes, so that it can have a copy of a node's file. Those that mean nothing for it are
 * ignored.
 */
export type ServerSettings = ReadonlyMap<string, string>

/** The settings in the file of `--config`. */
export function serverSettings(path: string | undefined): ServerSettings {
  if (path === undefined) return new Map()
  try {
    return new Map(parseProperties(readText(path)).map(({ key, value }) => [key, value.trim()]))
  } catch (error) {
    throw new MillraceError('CONFIG_INVALID', `${path} cannot be read: ${(error as Error).message}`, {
      fix: 'Specify a properties file with --config.',
    })
  }
}
