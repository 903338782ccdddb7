// The packages of this repository, as their manifests describe them.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

/** The folder of the checkout. */
export const ROOT = dirname(import.meta.dirname)

/** The fields of a package.json that the scripts read. */
export interface Manifest {
  readonly name: string
  readonly version: string
  /** Internal packages are private. Users install the others. */
  readonly private?: boolean
  readonly exports?: Readonly<Record<string, string>>
  readonly bin?: Readonly<Record<string, string>>
  readonly main?: string
  readonly engines?: Readonly<Record<string, string>>
  readonly types?: string
  readonly dependencies?: Readonly<Record<string, string>>
  readonly devDependencies?: Readonly<Record<string, string>>
  readonly scripts?: Readonly<Record<string, string>>
}

export function readManifest(folder: string): Manifest {
  return JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as Manifest
}

/** The manifests of `packages/`, by the name of the folder. */
export function workspaceManifests(root: string): ReadonlyMap<string, Manifest> {
  const folders = readdirSync(join(root, 'packages')).filter((name) =>
    existsSync(join(root, 'packages', name, 'package.json')),
  )
  return new Map(folders.map((name) => [name, readManifest(join(root, 'packages', name))]))
}

/** The folder in `packages/` of an imported package, or null for a package of the registry. */
export function workspaceFolder(specifier: string): string | null {
  return /^@millrace\/([^/]+)/.exec(specifier)?.[1] ?? null
}
