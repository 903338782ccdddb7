import { readProperties } from '../text-files.ts'

/**
 * The settings of a standalone HTTP service. They have the same names as a node's settings, and irrelevant settings are
 * ignored, so a copy of a node's properties file works.
 */
export type ServerSettings = ReadonlyMap<string, string>

/** Reads the file given with `--config`. */
export function serverSettings(path: string | undefined): ServerSettings {
  return new Map(path === undefined ? [] : readProperties(path, '--config').map(({ key, value }) => [key, value]))
}
