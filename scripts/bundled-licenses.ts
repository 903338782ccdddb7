import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { readManifest } from './workspace.ts'

/**
 * Writes `NAME.LICENSE.txt` into `dist`, with the version and license of each third-party package in a bundle. Writes
 * nothing if the bundle has only our own code.
 */
export function writeLicenses(dist: string, name: string, moduleIds: readonly string[]): void {
  const directories = moduleIds.flatMap((id) => /^.*node_modules[\\/](?:@[^\\/]+[\\/])?[^\\/]+/.exec(id)?.[0] ?? [])
  if (directories.length === 0) return
  const licenses = Map.groupBy(new Set(directories.toSorted()), readLicense)
  const sections = Array.from(licenses, ([text, same]) => `${same.map(readTitle).join('\n')}\n\n${text}`)
  writeFileSync(join(dist, `${name}.LICENSE.txt`), sections.join('\n\n'))
}

function readTitle(directory: string): string {
  const { name, version, license } = readManifest(directory)
  return `${name} ${version} (${license})`
}

function readLicense(directory: string): string {
  const names = readdirSync(directory).filter((name) => /^(?:LICEN[CS]E|NOTICE)/i.test(name))
  return names.map((name) => readFileSync(join(directory, name), 'utf8')).join('\n')
}
