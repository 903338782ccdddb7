// Follows names through the imports and exports of declaration files, to the statements that declare them.
import { posix } from 'node:path'
import { declaredName, nameOf, type Node, parse } from './syntax.ts'

/**
 * The statements that declare one name in a file. A name has several statements if it is overloaded, or if it names
 * both a type and a value.
 */
export interface Declaration {
  readonly name: string
  readonly module: Module
  readonly statements: Node[]
}

/** A name in another module. `*` stands for that whole module. */
export interface Import {
  readonly name: string
  readonly from: string
}

/** What a name resolves to. It is an `Import` only if the name comes from outside the workspace. */
export type Target = Declaration | Import | Module

export interface Export {
  readonly resolve: () => Target | undefined
  readonly isTypeOnly: boolean
  readonly isDeprecated: boolean
}

/** The compiler's output for a workspace. Files are named by the paths of their sources. */
export interface Workspace {
  read(path: string): string
  /** The file of a package specifier, or null if the package is not in the workspace. */
  locate(specifier: string): string | null
}

export class Modules {
  private readonly workspace: Workspace
  private readonly loaded = new Map<string, Module>()

  constructor(workspace: Workspace) {
    this.workspace = workspace
  }

  load(path: string): Module {
    const module = this.loaded.get(path) ?? new Module(this, path, this.workspace.read(path))
    this.loaded.set(path, module)
    return module
  }

  resolve(importer: string, { name, from }: Import): Target | undefined {
    const path = from.startsWith('.') ? posix.join(posix.dirname(importer), from) : this.workspace.locate(from)
    if (path === null) return { name, from }
    return name === '*' ? this.load(path) : this.load(path).exports.get(name)?.resolve()
  }
}

export class Module {
  readonly path: string
  readonly text: string
  readonly comments: ReturnType<typeof parse>['comments']
  readonly exports = new Map<string, Export>()
  private readonly modules: Modules
  private readonly declarations = new Map<string, Declaration>()
  private readonly imports = new Map<string, Import>()

  constructor(modules: Modules, path: string, text: string) {
    this.modules = modules
    this.path = path
    this.text = text
    const { statements, comments } = parse(text)
    this.comments = comments
    for (const statement of statements) {
      this.addDeclaration(statement)
      this.addImports(statement)
      this.addExports(statement)
    }
  }

  /** Resolves a name in this file, or in the module `from`. Returns undefined for globals and type parameters. */
  lookUp(name: string, from?: string): Target | undefined {
    const imported = from === undefined ? this.imports.get(name) : { name, from }
    return imported === undefined ? this.declarations.get(name) : this.modules.resolve(this.path, imported)
  }

  /** Returns the text of a node's doc comment without the comment markers, or '' if it has none. */
  docComment(node: Node): string {
    const comment = this.comments.findLast(({ end }) => end <= node.start)
    if (comment === undefined || this.text.slice(comment.end, node.start).trim() !== '') return ''
    const text = this.text.slice(comment.start, comment.end)
    return text.replaceAll(/^\/\*\*|\*\/$|^ *\*(?!\/) ?/gm, '').trim()
  }

  private addDeclaration(statement: Node): void {
    const name = declaredName(statement)?.name
    if (name === undefined) return
    const declaration = this.declarations.get(name) ?? { name, module: this, statements: [] }
    declaration.statements.push(statement)
    this.declarations.set(name, declaration)
    if (statement.type !== 'ExportNamedDeclaration') return
    const isDeprecated = declaration.statements.every((node) => this.isDeprecated(node))
    this.exports.set(name, { resolve: () => declaration, isTypeOnly: false, isDeprecated })
  }

  private addImports(statement: Node): void {
    if (statement.type !== 'ImportDeclaration') return
    for (const specifier of statement.specifiers) {
      const whole = specifier.type === 'ImportDefaultSpecifier' ? 'default' : '*'
      const name = specifier.type === 'ImportSpecifier' ? nameOf(specifier.imported) : whole
      this.imports.set(specifier.local.name, { name, from: statement.source.value })
    }
  }

  private addExports(statement: Node): void {
    if (statement.type === 'ExportNamedDeclaration')
      for (const specifier of statement.specifiers)
        this.exports.set(nameOf(specifier.exported), {
          resolve: () => this.lookUp(nameOf(specifier.local), statement.source?.value),
          isTypeOnly: statement.exportKind === 'type' || specifier.exportKind === 'type',
          isDeprecated: this.isDeprecated(specifier) || this.isDeprecated(statement),
        })
    if (statement.type !== 'ExportAllDeclaration') return
    const module = this.lookUp('*', statement.source.value) as Module
    const isTypeOnly = statement.exportKind === 'type'
    if (statement.exported !== null)
      this.exports.set(nameOf(statement.exported), { resolve: () => module, isTypeOnly, isDeprecated: false })
    else
      for (const [name, exported] of module.exports)
        this.exports.set(name, { ...exported, isTypeOnly: isTypeOnly || exported.isTypeOnly })
  }

  isDeprecated(node: Node): boolean {
    return this.docComment(node).includes('@deprecated')
  }
}
