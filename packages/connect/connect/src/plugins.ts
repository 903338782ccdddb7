import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, isAbsolute, join, resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import type { Logger } from '@millrace/base'
import type { Connector } from './connector.ts'
import { fileSink } from './file/file-sink.ts'
import { fileSource } from './file/file-source.ts'

/** Matches the names of connector packages. */
const PACKAGE = /^(?:@[^/]+\/connect-.+|millrace-connect-.+)$/

/**
 * Finds connectors by their `connector.class` name. It searches the built-in connectors, the application's connectors
 * and installed packages.
 */
export class Plugins {
  private readonly log: Logger
  private readonly paths: readonly string[]
  private readonly own: readonly Connector[]
  private readonly findsPackages: boolean
  private installed: ReadonlyMap<string, string> | null = null
  /** The connectors in each loaded package, keyed by the package's import specifier. */
  private readonly loaded = new Map<string, Promise<readonly Connector[]>>()

  /**
   * `paths` lists the packages or files in `plugin.path`. Installed `@millrace/connect-…` and `millrace-connect-…`
   * packages are found automatically, unless `onlyPaths` is set.
   */
  constructor(connectors: readonly Connector[], paths: readonly string[], log: Logger, { onlyPaths = false } = {}) {
    this.own = [fileSource, fileSink, ...connectors]
    this.paths = paths
    this.log = log
    this.findsPackages = !onlyPaths
  }

  /**
   * Finds a connector by name, or returns null. Every loaded package costs memory, so packages are loaded one at a
   * time, and only until the connector is found.
   */
  async find(name: string): Promise<Connector | null> {
    const isNamed = (candidate: Connector): boolean => connectorNames(candidate).includes(name)
    const own = this.own.find(isNamed)
    if (own !== undefined) return own
    for (const specifier of [...this.paths.map(toSpecifier), ...sortByLikelihood(this.packages(), name)]) {
      const found = (await this.load(specifier)).find(isNamed)
      if (found !== undefined) return found
    }
    return null
  }

  async all(): Promise<readonly Connector[]> {
    const specifiers = [...this.paths.map(toSpecifier), ...this.packages().values()]
    const others = await Promise.all(specifiers.map((specifier) => this.load(specifier)))
    return [...new Set([...this.own, ...others.flat()])]
  }

  private packages(): ReadonlyMap<string, string> {
    this.installed ??= this.findsPackages ? installedPackages() : new Map<string, string>()
    return this.installed
  }

  /** Loads a package's connectors. Never rejects. */
  private load(specifier: string): Promise<readonly Connector[]> {
    const known = this.loaded.get(specifier)
    if (known !== undefined) return known
    if (!this.paths.some((path) => toSpecifier(path) === specifier))
      this.log.info(
        { path: fileURLToPath(specifier) },
        'loading connectors from a package that was found by its name; plugin.discovery=only_path allows only those in plugin.path',
      )
    const loading = import(specifier).then(
      (exported: object) => Object.values(exported).flat().filter(isConnector),
      (error: unknown) => {
        this.log.error({ package: specifier, error }, 'connectors cannot be loaded from this package')
        return []
      },
    )
    this.loaded.set(specifier, loading)
    return loading
  }
}

/** Returns all names that `connector.class` accepts for a connector. */
export function connectorNames({ name, aliases = [] }: Connector): readonly string[] {
  return [name, ...aliases]
}

/**
 * Returns the name of the Java class that a connector is compatible with. If there is no such class, returns the
 * connector's own name.
 */
export function connectorClassName(connector: Connector): string {
  return connectorNames(connector).find((name) => name.includes('.')) ?? connector.name
}

function isConnector(value: unknown): value is Connector {
  const { kind, createTask } = (value ?? {}) as Partial<Connector>
  return (kind === 'source' || kind === 'sink') && typeof createTask === 'function'
}

function toSpecifier(path: string): string {
  return path.startsWith('.') || isAbsolute(path) ? pathToFileURL(resolve(path)).href : path
}

/**
 * Returns the packages' entry files, starting with the packages most likely to contain the connector. A package is
 * likely if the end of its name occurs in the connector's name, as with `connect-mysql` and
 * `io.debezium.connector.mysql.…`.
 */
function sortByLikelihood(packages: ReadonlyMap<string, string>, connector: string): readonly string[] {
  const isLikely = (name: string): boolean => connector.toLowerCase().includes(name.replace(/^.*connect-/, ''))
  const sorted = [...packages].toSorted(([one], [other]) => Number(isLikely(other)) - Number(isLikely(one)))
  return sorted.map(([, file]) => file)
}

/**
 * Finds connector packages in the `node_modules` of the application and the working directory. Maps each name to its
 * entry file.
 */
function installedPackages(): ReadonlyMap<string, string> {
  const starts = [process.cwd(), dirname(process.argv[1] ?? ''), import.meta.dirname]
  const directories = new Set(starts.flatMap(ancestorDirectories).map((directory) => join(directory, 'node_modules')))
  const found = new Map<string, string>()
  for (const directory of directories)
    for (const name of listPackages(directory))
      if (PACKAGE.test(name) && !found.has(name))
        found.set(name, pathToFileURL(resolveEntryPoint(join(directory, name))).href)
  return found
}

type Entry = string | { readonly [condition: string]: Entry }

/** The file that `import` of the package loads. */
function resolveEntryPoint(directory: string): string {
  const { exports, main = 'index.js' } = JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8')) as {
    readonly exports?: Entry
    readonly main?: string
  }
  let entry: Entry = exports ?? main
  while (typeof entry !== 'string') entry = entry['.'] ?? entry['import'] ?? entry['default'] ?? main
  return join(directory, entry)
}

function ancestorDirectories(directory: string): readonly string[] {
  const parent = dirname(directory)
  return parent === directory ? [directory] : [directory, ...ancestorDirectories(parent)]
}

function listPackages(directory: string): readonly string[] {
  if (!existsSync(directory)) return []
  return readdirSync(directory).flatMap((name) => {
    if (!name.startsWith('@')) return [name]
    return readdirSync(join(directory, name)).map((child) => `${name}/${child}`)
  })
}
