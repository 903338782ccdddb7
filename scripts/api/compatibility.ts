// Compares the current API reports with those of a release. A missing name is a breaking change. If a signature
// differs, the compiler checks whether code written for the release still compiles.
import { spawnSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ROOT } from '../workspace.ts'
import { releasedName, ReleasedUses, type Use } from './released-uses.ts'
import { alias, isValue, type Item, type Report, type ReportExport } from './report.ts'
import type { Exemption } from './surface.ts'
import { nameOf } from './syntax.ts'

type Reports = ReadonlyMap<string, Report>

export const COMPILER = join(ROOT, 'node_modules', 'typescript', 'bin', 'tsc')
const COMPILER_OPTIONS = {
  types: ['node'],
  noUnusedLocals: false,
  noUnusedParameters: false,
  verbatimModuleSyntax: false,
  isolatedModules: false,
}

/**
 * Exempts from the comparison what a release has deprecated, and what the changelog of a later version names as code.
 */
export function exemptionOf(changelog: string, releasedVersion: string): Exemption {
  const heading = `\n## Version ${releasedVersion.split('.', 2).join('.')}\n`
  if (!changelog.includes(heading)) throw new Error(`CHANGELOG.md lacks the heading "${heading.trim()}". Add it.`)
  const later = changelog.slice(0, changelog.indexOf(heading))
  return (path, { isDeprecated }) => isDeprecated || later.includes(`\`${path}\``)
}

/**
 * Returns a message for each breaking change. Compiler input is written to `directory`, which must be in the checkout.
 */
export function findBreaks(released: Reports, current: Reports, directory: string): string[] {
  const breaks: string[] = []
  const programs = new Map<string, readonly Use[]>()
  mkdirSync(directory, { recursive: true })
  for (const [name, report] of current) writeFileSync(join(directory, `${name}.ts`), withEverythingExported(report))
  for (const [name, old] of released) {
    const now = current.get(name)
    if (now === undefined) breaks.push(`${name}: the package is gone`)
    else {
      breaks.push(...[...lostExports(old, now), ...lostMembers(old, now)].map((message) => `${name}: ${message}`))
      programs.set(name, releasedProgram(name, old, now))
    }
  }
  return [...new Set([...breaks, ...compile(programs, directory)])]
}

function lostExports(old: Report, now: Report): string[] {
  const existsAtRunTime = ({ declaration, isTypeOnly }: ReportExport) => isValue(declaration) && !isTypeOnly
  return [...old.exports].flatMap(([name, released]) => {
    const current = now.exports.get(name)
    if (current === undefined) return `${name} is no longer exported`
    return existsAtRunTime(released) && !existsAtRunTime(current) ? `${name} is now exported only as a type` : []
  })
}

/** Finds removed members. The compiler alone would miss the removal of an optional member. */
function lostMembers(old: Report, now: Report): string[] {
  const targets = (report: Report, { surface }: Item): Item[] =>
    surface.references.flatMap(({ target }) => ('module' in target && report.items.get(target)) || [])
  return [...old.items.values()].flatMap((item) => {
    const current = counterpart(now, item)
    if (current === undefined || isExempt(old, item)) return []
    // A member that seems to be missing may have moved to a base type, or from an inline type to a named type. So also
    // search the types that the declaration has started referring to since the release.
    const known = new Set(targets(old, item).map(({ name }) => name))
    const holders = new Set([current])
    for (const holder of holders)
      for (const target of targets(now, holder)) if (!known.has(target.name)) holders.add(target)
    const names = new Set([...holders].flatMap(({ surface }) => surface.members.map(({ node }) => nameOf(node.key))))
    return item.surface.members
      .filter(({ node, isInline }) => isInline && !names.has(nameOf(node.key)))
      .map(({ path }) => `${path} is gone`)
  })
}

function isExempt(old: Report, item: Item): boolean {
  // The report of a release leaves out its deprecated exports.
  return old.isExempt(item.name, { isDeprecated: false })
}

function counterpart(now: Report, { name }: Item): Item | undefined {
  const exported = now.exports.get(name)
  return exported ? now.items.get(exported.declaration) : [...now.items.values()].find((item) => item.name === name)
}

/** Generates a module that uses each changed declaration according to its released signature. */
function releasedProgram(packageName: string, old: Report, now: Report): Use[] {
  const imports = old.importStatements().map((code) => ({ subject: 'an import', code }))
  const uses = [...old.items.values()].flatMap((item): Use[] => {
    const { name, directions } = item
    const line = (code: string): Use => ({ subject: name, code })
    const current = counterpart(now, item)
    // Renaming an unexported type is allowed. If the old name is gone, keep the released definition, so that the type
    // is still checked indirectly through the declarations that use it.
    if (current === undefined && !now.exports.has(name)) return old.statements(item).map(line)
    const imported = line(`import { ${name} } from './${packageName}.js'`)
    if (isExempt(old, item)) return [imported]
    if (current !== undefined && now.statements(current).join() === old.statements(item).join()) return [imported]
    const statements = old.statements(item, releasedName(name))
    return [imported, ...statements.flatMap((text) => [line(text), ...new ReleasedUses(name, text, directions).list()])]
  })
  return [...imports, ...uses]
}

function withEverythingExported(report: Report): string {
  const items = [...report.items.values()]
  const names = new Set([
    ...items.map(({ name }) => name),
    ...Array.from(report.exports, ([name, { declaration }]) => alias(report.nameOf(declaration), name)),
  ])
  const statements = items.flatMap((item) => report.statements(item))
  return [...report.importStatements(), ...statements, `export { ${[...names].join()} }`].join('\n')
}

function compile(programs: ReadonlyMap<string, readonly Use[]>, directory: string): string[] {
  for (const [name, uses] of programs)
    writeFileSync(
      join(directory, `${name}.uses.ts`),
      uses.map(({ code }) => `${code.replaceAll('\n', ' ')};\n`).join(''),
    )
  const project = { extends: join(ROOT, 'tsconfig.base.json'), compilerOptions: COMPILER_OPTIONS }
  writeFileSync(join(directory, 'tsconfig.json'), JSON.stringify(project))
  const args = [COMPILER, '--pretty', 'false', '--checkers', '1']
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd: directory, encoding: 'utf8' })
  if (status === 0) return []
  return (stdout.trim() || `The compiler failed: ${stderr}`).split(/\n(?! )/).map((error) =>
    error.replace(/^(\S+)\.uses\.ts\((\d+),\d+\): error \w+:/, (_, name: string, line: string) => {
      return `${name}: ${programs.get(name)?.[Number(line) - 1]?.subject} has changed:`
    }),
  )
}
