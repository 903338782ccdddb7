// Collects the type declarations of a published package. Only the files that the entry points need are included. To
// keep that set small, an import from another workspace package is redirected to the file that declares the imported
// name.
//
// The declarations are written as CommonJS, which ES modules can import too. A project that mixes the two module
// systems therefore sees a single copy of each type.
import { readFileSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'
import { entryOf, installedSpecifier, publicEntry, workspaceName } from './workspace.ts'

// Patterns for the imports and exports that the compiler emits. Each statement is on one line, unless its names have
// comments.
const NAMES = /^(import|export)( type)? \{ (.*?),? \} from '(@millrace\/[^']+)';$/gm
const TYPE_IN_EXPRESSION = /\bimport\("(@millrace\/[^"]+)"\)\.(\w+)/g
const SPECIFIER = /(^\w.* from '|\bimport\(")([^'"]+)(?=['"])/gm
const REEXPORT = /^export(?: type)? (?:\*|\{ (.*?),? \}) from '(\.\.?\/.*)';$/gm
const DECLARED = /^export (?:declare )?(?:abstract )?(?:class|const|function|interface|type) (\w+)/gm

/** Where an export is declared: the path of the `.ts` file in `dist`, and the name that the export has in that file. */
interface DeclarationSite {
  readonly path: string
  readonly name: string
}

export class Declarations {
  /** The text of each file by its path in `dist`, such as `client/index.d.cts`. */
  readonly files = new Map<string, string>()
  /** The specifiers of imported external packages, which npm installs. */
  readonly imports = new Set<string>()
  private readonly compiled: (name: string) => string
  private readonly provided: ReadonlyMap<string, string>
  private readonly sites = new Map<string, ReadonlyMap<string, DeclarationSite>>()
  /** Maps each entry point's path in `dist` to the compiler output file that supplies its declarations. */
  private readonly entries: ReadonlyMap<string, string>
  private readonly open: string[]

  /**
   * `compiled` returns a package's compiler output directory. `provided` lists the workspace packages that are imported
   * from a dependency instead of being bundled, each with its import specifier.
   */
  constructor(compiled: (name: string) => string, entries: readonly string[], provided: ReadonlyMap<string, string>) {
    this.compiled = compiled
    this.provided = provided
    this.entries = new Map(entries.map((entry) => [`${entry}.d.ts`, `${publicEntry(entry)}.d.ts`]))
    this.open = [...this.entries.keys()]
    for (const path of this.open) this.files.set(path, `export * from './${posix.basename(path, '.d.ts')}.cjs';\n`)
    for (let path = this.open.pop(); path !== undefined; path = this.open.pop()) {
      const written = path.replace(/ts$/, 'cts')
      if (!this.files.has(written)) this.files.set(written, this.rewriteImports(path))
    }
  }

  /** Returns a file's text with its imports rewritten for `dist`. */
  private rewriteImports(path: string): string {
    return this.read(this.entries.get(path) ?? path)
      .replace(NAMES, (line, keyword: string, type: string | undefined, names: string, specifier: string) =>
        this.isInside(specifier)
          ? names
              .split(', ')
              .map((name) => this.directImport(path, `${keyword}${type ?? ''}`, name, specifier))
              .join('\n')
          : line,
      )
      .replace(TYPE_IN_EXPRESSION, (expression, specifier: string, name: string) => {
        if (!this.isInside(specifier)) return expression
        const site = this.findSite(specifier, name)
        return `import("${posix.relative(dirname(path), site.path)}").${site.name}`
      })
      .replace(SPECIFIER, (_, start: string, specifier: string) => start + this.resolve(path, specifier))
  }

  private isInside(specifier: string): boolean {
    const directory = workspaceName(specifier)
    return directory !== null && !this.provided.has(directory)
  }

  /** Returns a statement that imports or re-exports one name directly from the file that declares it. */
  private directImport(from: string, keyword: string, item: string, specifier: string): string {
    const [, type = '', name = '', alias = name] = /^(type )?(\w+)(?: as (\w+))?$/.exec(item) ?? []
    const site = this.findSite(specifier, name)
    const renamed = site.name === alias ? alias : `${site.name} as ${alias}`
    return `${keyword} { ${type}${renamed} } from '${posix.relative(dirname(from), site.path)}';`
  }

  private findSite(specifier: string, name: string): DeclarationSite {
    const path = `${entryOf(specifier)}.ts`
    let sites = this.sites.get(path)
    if (sites === undefined) this.sites.set(path, (sites = this.exportSites(path)))
    return sites.get(name) ?? { path, name }
  }

  /** Maps each export of a file to the place where it is declared. */
  private exportSites(path: string): ReadonlyMap<string, DeclarationSite> {
    const text = this.read(path.replace(/ts$/, 'd.ts'))
    const sites = new Map(Array.from(text.matchAll(DECLARED), ([, name = '']) => [name, { path, name }]))
    for (const [, names, file = ''] of text.matchAll(REEXPORT)) {
      const from = posix.join(dirname(path), file)
      if (names === undefined) for (const [name, site] of this.exportSites(from)) sites.set(name, site)
      for (const item of names?.split(', ') ?? []) {
        const [, name = '', alias = name] = /(\w+)(?: as (\w+))?$/.exec(item) ?? []
        sites.set(alias, { path: from, name })
      }
    }
    return sites
  }

  private resolve(from: string, specifier: string): string {
    if (specifier.startsWith('.')) {
      this.open.push(posix.join(dirname(from), specifier).replace(/\.ts$/, '.d.ts'))
      return specifier.replace(/\.ts$/, '.cjs')
    }
    const external = installedSpecifier(specifier, this.provided)
    this.imports.add(external)
    return external
  }

  private read(path: string): string {
    const [directory, ...rest] = path.split('/')
    return readFileSync(join(this.compiled(directory as string), 'src', ...rest), 'utf8')
  }
}
