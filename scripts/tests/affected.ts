// Finds the test files that a change can affect, for `npm test -- --changed`.
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { owningPackage, type Package, workspaceName, workspacePackages } from '../workspace.ts'

const CODE = /\.[cm]?[jt]s$/
/** A quoted workspace package or relative path. Paths outside imports count too, such as those of spawned programs. */
const REFERENCE = /'(@millrace\/[^']+|\.\.?\/[^']+)'/g
/** The files on which every test depends. */
const SHARED = /^(package\.json|pnpm-.*\.yaml|vitest\.config\.ts|scripts\/tests\/setup\.ts|proto\/.*)$/

/** Returns the files that differ from the commit at which this branch left `base`, including untracked files. */
export function changedFiles(root: string, base: string): readonly string[] {
  return [
    ...gitPaths(root, ['diff', '-z', '--name-only', '--no-renames', '--merge-base', base, '--']),
    ...gitPaths(root, ['ls-files', '-z', '--others', '--exclude-standard']),
  ]
}

/**
 * Returns the test files that import a changed file, directly or not. A changed data file counts as a change of its
 * whole package, and of the files that mention its name.
 */
export function affectedTests(root: string, changed: readonly string[]): readonly string[] {
  const paths = gitPaths(root, ['ls-files', '-z', '--cached', '--others', '--exclude-standard'])
  const packages = workspacePackages(root)
  const data = changed.filter((path) => !CODE.test(path))
  const affected = new Set(changed)
  const references: (readonly [string, string])[] = []
  for (const path of paths.filter((file) => CODE.test(file) && existsSync(join(root, file)))) {
    const text = readFileSync(join(root, path), 'utf8')
    const isUsed = (file: string): boolean =>
      owningPackage(file) === owningPackage(path) || text.includes(posix.basename(file))
    if (changed.some((file) => SHARED.test(file)) || data.some(isUsed)) affected.add(path)
    for (const [, specifier = ''] of text.matchAll(REFERENCE))
      references.push([resolve(specifier, path, packages), path])
  }
  const importers = Map.groupBy(references, ([target]) => target)
  for (const path of affected) for (const [, importer] of importers.get(path) ?? []) affected.add(importer)
  return [...affected].filter((path) => path.endsWith('.test.ts') && existsSync(join(root, path))).toSorted()
}

function resolve(specifier: string, from: string, packages: ReadonlyMap<string, Package>): string {
  const target = packages.get(workspaceName(specifier) ?? '')
  if (target === undefined) return posix.join(posix.dirname(from), specifier)
  const entry = target.manifest.exports?.[['.', ...specifier.split('/').slice(2)].join('/')]
  return posix.join(target.directory, typeof entry === 'string' ? entry : 'src/index.ts')
}

function gitPaths(root: string, args: readonly string[]): readonly string[] {
  const output = execFileSync('git', args, { cwd: root, encoding: 'utf8', stdio: 'pipe', maxBuffer: 1 << 28 })
  return output.split('\0').filter((path) => path !== '')
}
