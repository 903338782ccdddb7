// The root package.json defines the version. This module keeps the literal copies in other files in sync.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { readManifest, workspacePackages } from '../workspace.ts'

/** Each pattern matches the copies of the version in its file. */
const COPIES: Readonly<Record<string, RegExp>> = {
  'packages/core/base/src/version.ts': /(?<=VERSION: string = ')[^']+/g,
  'deploy/helm/Chart.yaml': /(?<=^(?:version|appVersion): ).+/gm,
  'examples/shop/package.json': /(?<="(?:millrace|@millrace\/[^"]+)": ")[^"]+/g,
  'pnpm-lock.yaml': /(?<='@millrace\/[^']+':\n +specifier: )\d.+/g,
}

/**
 * Returns the version under which a package is published. Only `@millrace/kafkajs` gets a different version. It is
 * installed under the name `kafkajs`, and tracing libraries and peer dependencies accept only kafkajs 2.x. So its major
 * version is always 2, and its minor version is 100 * major + minor + 2: Millrace 0.2.1 becomes 2.4.1.
 */
export function packageVersion(name: string, version: string): string {
  if (name !== 'kafkajs') return version
  return version.replace(/^(\d+)\.(\d+)/, (_, major, minor) => `2.${100 * Number(major) + Number(minor) + 2}`)
}

/**
 * Finds the files whose copy of the version number differs from the root package.json. Returns the corrected text of
 * each file, keyed by its root-relative path.
 */
export function findStaleCopies(root: string): ReadonlyMap<string, string> {
  const { version } = readManifest(root)
  const stale = new Map<string, string>()
  const check = (path: string, pattern: RegExp, expected: string): void => {
    const text = readFileSync(join(root, path), 'utf8')
    if (text.search(pattern) < 0) throw new Error(`${path} has no version that matches ${pattern}.`)
    const corrected = text.replace(pattern, expected)
    if (corrected !== text) stale.set(path, corrected)
  }
  for (const [path, pattern] of Object.entries(COPIES)) check(path, pattern, version)
  for (const [name, { directory, manifest }] of workspacePackages(root))
    if (manifest.private !== true)
      check(`${directory}/package.json`, /(?<="version": ")[^"]+/, packageVersion(name, version))
  return stale
}
