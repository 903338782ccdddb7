// The packages of this repository, as their manifests describe them.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'

/** The directory of the checkout. */
export const ROOT = dirname(import.meta.dirname)

/** The fields of a package.json that the scripts read. */
export interface Manifest {
  readonly name: string
  readonly version: string
  readonly license?: string
  /** Internal packages are private. Users install the others. */
  readonly private?: boolean
  readonly exports?: Readonly<Record<string, string | Conditions>>
  readonly typesVersions?: { readonly '*': Readonly<Record<string, readonly string[]>> }
  readonly sideEffects?: boolean | readonly string[]
  readonly bin?: Readonly<Record<string, string>>
  readonly packageManager?: string
  readonly main?: string
  readonly engines?: Readonly<Record<string, string>>
  readonly types?: string
  readonly dependencies?: Readonly<Record<string, string>>
  readonly devDependencies?: Readonly<Record<string, string>>
  readonly peerDependencies?: Readonly<Record<string, string>>
  readonly scripts?: Readonly<Record<string, string>>
}

/** The files of an entry point, keyed by export condition. */
export type Conditions = Readonly<Record<string, string>>

/**
 * Returns a library's `exports` entry. Node, bundlers and Bun can require ES modules, so they always use the ES module
 * and load each class once. Other loaders, such as Jest's, use the CommonJS build.
 */
export function libraryExport(name: string, entry = 'index'): Conditions {
  const file = `./dist/${name}/${entry}.js`
  return { 'module-sync': file, module: file, bun: file, require: `./dist/${name}/${entry}.cjs`, default: file }
}

/**
 * Returns a library's `typesVersions` entry. With `module: commonjs`, TypeScript 5 reads `typesVersions` instead of
 * `exports`.
 */
export function libraryTypes(name: string, entry = 'index'): readonly string[] {
  return [`./dist/${name}/${entry}.d.ts`]
}

/** Maps a workspace import to its entry point. For example, `@millrace/client` becomes `client/index`. */
export function entryOf(specifier: string): string {
  const [, name, file = 'index'] = specifier.split('/')
  return `${name}/${file}`
}

/**
 * Returns the source module that is published as `entry`. The two are the same except in `connect`, which publishes
 * `public.ts` because its `index.ts` also exports the worker.
 */
export function publicEntry(entry: string): string {
  return entry === 'connect/index' ? 'connect/public' : entry
}

/**
 * Rewrites an import of a workspace package for use in a published package. `provided` has the new specifier of each
 * workspace package that comes from a dependency.
 */
export function installedSpecifier(specifier: string, provided: ReadonlyMap<string, string>): string {
  return specifier.replace(/^@millrace\/([^/]+)/, (whole, name: string) => provided.get(name) ?? whole)
}

/** Returns the workspace packages that the published `millrace` package re-exports. */
export function exportedPackages({ exports = {} }: Manifest): readonly string[] {
  const files = Object.values(exports).map((entry) => (typeof entry === 'string' ? entry : entry['default']))
  return files.flatMap((file = '') => /^\.\/dist\/([^/]+)\/index\.js$/.exec(file)?.[1] ?? [])
}

export function readManifest(directory: string): Manifest {
  return JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8')) as Manifest
}

export interface Package {
  /** The path from the repository root, such as `packages/sdk/client`. */
  readonly directory: string
  readonly manifest: Manifest
}

/** The packages, by their names without the scope. Each directory of `packages/` is a package or a group of them. */
export function workspacePackages(root: string): ReadonlyMap<string, Package> {
  const isPackage = (directory: string): boolean => existsSync(join(root, directory, 'package.json'))
  const listDirectories = (directory: string): string[] =>
    readdirSync(join(root, directory), { withFileTypes: true })
      .filter((entry) => entry.isDirectory())
      .map(({ name }) => `${directory}/${name}`)
  const directories = listDirectories('packages').flatMap((entryPath) =>
    isPackage(entryPath) ? [entryPath] : listDirectories(entryPath).filter(isPackage),
  )
  return new Map(
    directories.map((directory) => [basename(directory), { directory, manifest: readManifest(join(root, directory)) }]),
  )
}

/** Returns the unscoped name of the workspace package that a specifier imports, or null for a third-party package. */
export function workspaceName(specifier: string): string | null {
  return /^@millrace\/([^/]+)/.exec(specifier)?.[1] ?? null
}

/** Returns the package that contains a root-relative path, or the path's first directory if no package does. */
export function owningPackage(path: string): string {
  const [first = '', second = '', third = ''] = path.split(/[/\\]/)
  if (first !== 'packages') return first
  return second === 'cli' ? second : third
}
