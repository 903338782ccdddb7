import { MillraceError, parseProperties } from '@millrace/base'
import { readText } from '../text-encoding.ts'

/**
 * The settings of a standalone HTTP service. They have the same names as a node's settings, and irrelevant settings are
 * ignored, so a copy of a node's properties file works.
 */
export type ServerSettings = ReadonlyMap<string, string>

/** Reads the file given with `--config`. */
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
