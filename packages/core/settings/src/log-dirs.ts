import { parseList } from './value-rules.ts'

/** The broker setting that closes log directories to new replicas (KIP-1066). */
export const CORDONED_LOG_DIRS = 'cordoned.log.dirs'

/** Normalizes a log directory's path as a node does, by removing repeated and trailing slashes. */
export function directoryPath(text: string): string {
  return text.replace(/\/+/g, '/').replace(/(.)\/$/, '$1')
}

/** Whether a value of `cordoned.log.dirs` covers the log directory with this path. */
export function cordonsPath(value: string, path: string): boolean {
  return parseList(value).some((item) => item === '*' || directoryPath(item) === path)
}

/** Returns the entries of `cordoned.log.dirs` that match none of these log directories. */
export function unknownCordons(value: string, paths: readonly string[]): readonly string[] {
  return parseList(value).filter((item) => item !== '*' && !paths.includes(directoryPath(item)))
}
