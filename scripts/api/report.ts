// The API report of a package: its exports and every type that they refer to, as one declaration file without comments.
import { type Declaration, type Export, type Import, Modules, type Workspace } from './modules.ts'
import { type Exemption, type Surface, surfaceOf } from './surface.ts'
import { declaredName, declaresValue, type Node, unwrap } from './syntax.ts'

/**
 * The direction in which values of a type flow: `input` if users pass them to the package, and `output` if the package
 * returns them to users.
 */
export type Direction = 'input' | 'output'

export interface Item {
  /** The name in the report, with a numeric suffix if another declaration has the same name. */
  readonly name: string
  readonly declaration: Declaration
  readonly surface: Surface
  readonly directions: Set<Direction>
  /** Whether the declaration is reachable only through deprecated exports. */
  readonly isDeprecated: boolean
}

export interface ReportExport extends Omit<Export, 'resolve'> {
  readonly declaration: Declaration
}

const OPAQUE: Surface = { references: [], members: [], omissions: [] }

/**
 * Creates a report for each entry file, keyed by package name. Later reports import the exports of earlier ones. Exempt
 * exports and members are left out.
 */
export function createReports(
  workspace: Workspace,
  entries: ReadonlyMap<string, string>,
  isExempt: Exemption = () => false,
): ReadonlyMap<string, Report> {
  const modules = new Modules(workspace)
  const reported = new Map<Declaration, Import>()
  const reports = new Map<string, Report>()
  for (const [packageName, path] of entries) {
    const report = new Report(modules.load(path).exports, reported, isExempt)
    reports.set(packageName, report)
    for (const [name, { declaration }] of report.exports)
      if (!reported.has(declaration)) reported.set(declaration, { name, from: `./${packageName}.js` })
  }
  return reports
}

export class Report {
  readonly exports = new Map<string, ReportExport>()
  readonly items = new Map<Declaration, Item>()
  /** The imports, by their names in the report. */
  readonly imports = new Map<string, Import>()
  readonly isExempt: Exemption
  private readonly names = new Map<Declaration | string, string>()
  private readonly reported: ReadonlyMap<Declaration, Import>
  private readonly exported: ReadonlySet<Declaration>

  constructor(exports: ReadonlyMap<string, Export>, reported: ReadonlyMap<Declaration, Import>, isExempt: Exemption) {
    this.reported = reported
    this.isExempt = isExempt
    for (const [name, { resolve, isTypeOnly, isDeprecated }] of [...exports].sort(([a], [b]) => compare(a, b))) {
      if (isExempt(name, { isDeprecated })) continue
      const declaration = resolve()
      if (declaration === undefined || !('module' in declaration))
        throw new Error(`The export ${name} cannot be reported. Export a declaration of the workspace.`)
      this.exports.set(name, { declaration, isTypeOnly: isTypeOnly && isValue(declaration), isDeprecated })
    }
    // Visit values before types, so that the functions that use a type determine whether it is an input or an output.
    const rank = ({ declaration, isDeprecated }: ReportExport) =>
      (isDeprecated ? 2 : 0) + (isValue(declaration) ? 0 : 1)
    const ranked = [...this.exports].sort(([, a], [, b]) => rank(a) - rank(b))
    for (const [name, { declaration }] of ranked.toReversed()) this.names.set(declaration, name)
    this.exported = new Set([...reported.keys(), ...ranked.map(([, { declaration }]) => declaration)])
    for (const [name, { declaration, isDeprecated }] of ranked)
      if (!this.items.has(declaration)) this.add(declaration, name, { direction: 'output', isDeprecated })
  }

  /** The name that a declaration or an import has in this report. */
  nameOf(target: Declaration | Import): string {
    return this.names.get(keyOf(target)) as string
  }

  /** The statements of an item, without `export`. */
  statements(item: Item, name = item.name): string[] {
    if (item.surface === OPAQUE) return [`type ${name} = unknown;`]
    return item.declaration.statements.map((statement) => this.print(item, unwrap(statement), name))
  }

  importStatements(): string[] {
    return Array.from(this.imports, ([local, { name, from }]) =>
      name === '*' ? `import * as ${local} from '${from}';` : `import { ${alias(name, local)} } from '${from}';`,
    ).sort(compare)
  }

  toString(): string {
    const unexported = new Set(this.items.values())
    const exported = Array.from(this.exports, ([name, { declaration, isTypeOnly, isDeprecated }]) => {
      const item = this.items.get(declaration)
      const statements = item?.name === name && unexported.delete(item) ? this.statements(item) : []
      const list = `export ${isTypeOnly ? 'type ' : ''}{ ${alias(this.nameOf(declaration), name)} };`
      const lines =
        isTypeOnly || statements.length === 0 ? [...statements, list] : statements.map((text) => `export ${text}`)
      return `${isDeprecated ? '/** @deprecated */\n' : ''}${lines.join('\n')}`
    })
    const rest = [...unexported].sort((a, b) => compare(a.name, b.name)).map((item) => this.statements(item).join('\n'))
    const blocks = [
      ['// This report is generated by `npm run api -- --write`.', ...this.importStatements()].join('\n'),
      ...exported,
      ...(rest.length > 0 ? ['// The exports refer to these declarations, which cannot be imported.\nexport {};'] : []),
      ...rest,
    ]
    return `${blocks.join('\n\n')}\n`
  }

  private add(
    target: Declaration | Import,
    wanted: string,
    use: { direction: Direction; isDeprecated: boolean },
  ): void {
    const name = this.names.get(keyOf(target)) ?? this.freeName('module' in target ? target.name : wanted)
    this.names.set(keyOf(target), name)
    if (!('module' in target)) return void this.imports.set(name, target)
    const imported = this.reported.get(target)
    if (imported !== undefined) return void this.imports.set(name, imported)
    const item = this.items.get(target) ?? {
      name,
      declaration: target,
      surface: surfaceOf(target, this.exported, this.isExempt) ?? OPAQUE,
      directions: new Set(),
      isDeprecated: use.isDeprecated,
    }
    this.items.set(target, item)
    // Classes count as outputs: users may pass an instance back, but do not implement the class.
    const direction = isValue(target) ? 'output' : use.direction
    if (item.directions.has(direction)) return
    item.directions.add(direction)
    for (const { target, localName, isReversed } of item.surface.references)
      this.add(target, localName, { ...use, direction: isReversed ? reverse(direction) : direction })
  }

  private freeName(wanted: string): string {
    const taken = new Set([...this.names.values(), ...this.exports.keys()])
    let name = wanted
    for (let number = 2; taken.has(name); number++) name = `${wanted}_${number}`
    return name
  }

  /** Prints a statement or a member of an item, without comments and hidden members. */
  print({ declaration, surface }: Item, node: Node, name = declaration.name): string {
    const { text, comments } = declaration.module
    const nameStart = declaredName(node)?.start ?? -1
    const edits = [
      { start: nameStart, end: nameStart + declaration.name.length, text: name },
      ...surface.references.map(({ start, end, target }) => ({ start, end, text: this.nameOf(target) })),
      ...surface.omissions,
      ...comments.map(({ start, end }) => ({ start, end, text: '' })),
    ].sort((a, b) => a.start - b.start)
    let printed = ''
    let position = node.start
    for (const edit of edits) {
      if (edit.start < position || edit.end > node.end) continue
      printed += text.slice(position, edit.start) + edit.text
      position = edit.end
    }
    return (printed + text.slice(position, node.end)).replaceAll(/\s*\n/g, '\n').replaceAll('    ', '  ')
  }
}

function reverse(direction: Direction): Direction {
  return direction === 'input' ? 'output' : 'input'
}

/** Whether a declaration exists at run time. */
export function isValue({ statements }: Declaration): boolean {
  return statements.some(declaresValue)
}

export function alias(name: string, as: string): string {
  return name === as ? name : `${name} as ${as}`
}

function keyOf(target: Declaration | Import): Declaration | string {
  return 'module' in target ? target : `${target.from} ${target.name}`
}

function compare(a: string, b: string): number {
  return a.localeCompare(b, 'en')
}
