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
  readonly exports?: Readonly<Record<string, string | Conditions>>
  readonly typesVersions?: { readonly '*': Readonly<Record<string, readonly string[]>> }
  readonly sideEffects?: boolean | readonly string[]
  readonly bin?: Readonly<Record<string, string>>
  readonly main?: string
  readonly engines?: Readonly<Record<string, string>>
  readonly types?: string
  readonly dependencies?: Readonly<Record<string, string>>
  readonly devDependencies?: Readonly<Record<string, string>>
  readonly scripts?: Readonly<Record<string, string>>
}

/** The files of an entry point, by the conditions that loaders know. */
export type Conditions = Readonly<Record<string, string>>

/**
 * How a library is exported. Node, bundlers and Bun can require an ES module, and get that one, so that a program has each class once. CommonJS is for
 * loaders that cannot, such as jest's.
 */
export function libraryExport(name: string): Conditions {
  const file = `./dist/${name}/index.js`
  return { 'module-sync': file, module: file, bun: file, require: `./dist/${name}/index.cjs`, default: file }
}

/** The entry of a library in `typesVersions`. TypeScript 5 with `module: commonjs` reads that instead of `exports`. */
export function libraryTypes(name: string): readonly string[] {
  return [`./dist/${name}/index.d.ts`]
}

/** The name, without its extension, of the source file with what users import from a package. The `index.ts` of `connect` also has the worker. */
export function publicEntry(folder: string): string {
  return folder === 'connect' ? 'public' : 'index'
}

/** The folders in `packages/` whose code the package `millrace` exports. */
export function exportedFolders({ exports = {} }: Manifest): readonly string[] {
  const files = Object.values(exports).map((entry) => (typeof entry === 'string' ? entry : entry['default']))
  return files.flatMap((file = '') => /^\.\/dist\/([^/]+)\/index\.js$/.exec(file)?.[1] ?? [])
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
