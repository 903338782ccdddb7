// Collects the type declarations of a package that users install. The compiler writes a file for each source file. Only those are taken that the entry
// points need: imports of another package of the workspace lead to the file that declares the name, not to everything that the other package exports.
// They are written as CommonJS, which both kinds of modules can import, so that a project with both has each type once.
import { readFileSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'
import { publicEntry, workspaceName } from './workspace.ts'

// The compiler writes every import and export in one line, in these forms.
const NAMES = /^(import|export)( type)? \{ (.*?),? \} from '(@millrace\/[^']+)';$/gm
const TYPE_IN_EXPRESSION = /\bimport\("(@millrace\/[^"]+)"\)\.(\w+)/g
const SPECIFIER = /(^(?:import|export) .* from '|\bimport\(")([^'"]+)(?=['"])/gm
const REEXPORT = /^export(?: type)? (?:\*|\{ (.*?),? \}) from '(\.\.?\/.*)';$/gm
const DECLARED = /^export (?:declare )?(?:abstract )?(?:class|const|function|interface|type) (\w+)/gm

/** Where a name is declared: the path of the `.ts` file in `dist`, and its name there. */
interface Home {
  readonly path: string
  readonly name: string
}

export class Declarations {
  /** The text of each file by its path in `dist`, such as `client/index.d.cts`. */
  readonly files = new Map<string, string>()
  /** The specifiers of other packages, which npm installs. */
  readonly imports = new Set<string>()
  private readonly compiled: (name: string) => string
  private readonly provided: ReadonlyMap<string, string>
  private readonly homes = new Map<string, ReadonlyMap<string, Home>>()
  /** The compiler's files for the entry points, by their paths in `dist`. */
  private readonly entries: ReadonlyMap<string, string>
  private readonly open: string[]

  /** `compiled` returns the directory with the compiler's files for a package. `provided` has the specifiers of workspace packages that come from a dependency. */
  constructor(compiled: (name: string) => string, entries: readonly string[], provided: ReadonlyMap<string, string>) {
    this.compiled = compiled
    this.provided = provided
    this.entries = new Map(entries.map((folder) => [`${folder}/index.d.ts`, `${folder}/${publicEntry(folder)}.d.ts`]))
    this.open = [...this.entries.keys()]
    for (const path of this.open) this.files.set(path, "export * from './index.cjs';\n")
    for (let path = this.open.pop(); path !== undefined; path = this.open.pop()) {
      const written = path.replace(/ts$/, 'cts')
      if (!this.files.has(written)) this.files.set(written, this.linked(path))
    }
  }

  /** The text of a file with the imports that it has in `dist`. */
  private linked(path: string): string {
    return this.read(this.entries.get(path) ?? path)
      .replace(NAMES, (line, keyword: string, type: string | undefined, names: string, specifier: string) =>
        this.isInside(specifier)
          ? names
              .split(', ')
              .map((name) => this.direct(path, `${keyword}${type ?? ''}`, name, specifier))
              .join('\n')
          : line,
      )
      .replace(TYPE_IN_EXPRESSION, (expression, specifier: string, name: string) => {
        if (!this.isInside(specifier)) return expression
        const home = this.homeOf(specifier, name)
        return `import("${posix.relative(dirname(path), home.path)}").${home.name}`
      })
      .replace(SPECIFIER, (_, start: string, specifier: string) => start + this.resolve(path, specifier))
  }

  private isInside(specifier: string): boolean {
    const folder = workspaceName(specifier)
    return folder !== null && !this.provided.has(folder)
  }

  /** An import or export of one name from the file that declares it. */
  private direct(from: string, keyword: string, item: string, specifier: string): string {
    const [, type = '', name = '', alias = name] = /^(type )?(\w+)(?: as (\w+))?$/.exec(item) ?? []
    const home = this.homeOf(specifier, name)
    const renamed = home.name === alias ? alias : `${home.name} as ${alias}`
    return `${keyword} { ${type}${renamed} } from '${posix.relative(dirname(from), home.path)}';`
  }

  private homeOf(specifier: string, name: string): Home {
    const folder = workspaceName(specifier) as string
    let homes = this.homes.get(folder)
    if (homes === undefined) this.homes.set(folder, (homes = this.homesOf(`${folder}/index.ts`)))
    return homes.get(name) ?? { path: `${folder}/index.ts`, name }
  }

  /** Where each name that a file exports is declared. */
  private homesOf(path: string): ReadonlyMap<string, Home> {
    const text = this.read(path.replace(/ts$/, 'd.ts'))
    const homes = new Map(Array.from(text.matchAll(DECLARED), ([, name = '']) => [name, { path, name }]))
    for (const [, names, file = ''] of text.matchAll(REEXPORT)) {
      const from = posix.join(dirname(path), file)
      if (names === undefined) for (const [name, home] of this.homesOf(from)) homes.set(name, home)
      for (const item of names?.split(', ') ?? []) {
        const [, name = '', alias = name] = /(\w+)(?: as (\w+))?$/.exec(item) ?? []
        homes.set(alias, { path: from, name })
      }
    }
    return homes
  }

  private resolve(from: string, specifier: string): string {
    if (specifier.startsWith('.')) {
      this.open.push(posix.join(dirname(from), specifier).replace(/\.ts$/, '.d.ts'))
      return specifier.replace(/\.ts$/, '.cjs')
    }
    const external = this.provided.get(workspaceName(specifier) ?? '') ?? specifier
    this.imports.add(external)
    return external
  }

  private read(path: string): string {
    const [folder, ...rest] = path.split('/')
    return readFileSync(join(this.compiled(folder as string), 'src', ...rest), 'utf8')
  }
}
