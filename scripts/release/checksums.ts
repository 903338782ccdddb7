// The checksums of a release, in the format of `sha256sum`.
import { createHash } from 'node:crypto'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

export const CHECKSUMS = 'SHA256SUMS'

function computeLines(directory: string): string[] {
  const hash = (name: string): string =>
    createHash('sha256')
      .update(readFileSync(join(directory, name)))
      .digest('hex')
  const names = readdirSync(directory).filter((name) => name !== CHECKSUMS)
  return names.toSorted().map((name) => `${hash(name)}  ${name}`)
}

export function writeChecksums(directory: string): void {
  writeFileSync(join(directory, CHECKSUMS), `${computeLines(directory).join('\n')}\n`)
}

/** Returns the names of the files that were changed, added or removed after the checksums were written. */
export function findChangedFiles(directory: string): readonly string[] {
  const written = readFileSync(join(directory, CHECKSUMS), 'utf8').trim().split('\n')
  const computed = computeLines(directory)
  const differing = [...written, ...computed].filter((line) => written.includes(line) !== computed.includes(line))
  return [...new Set(differing.map((line) => line.replace(/^\S+ +/, '')))]
}
