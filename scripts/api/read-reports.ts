import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { entryOf, publicEntry, workspaceName, workspacePackages } from '../workspace.ts'
import { COMPILER } from './compatibility.ts'
import { createReports, type Report } from './report.ts'
import type { Exemption } from './surface.ts'

/**
 * The packages whose types are used by other packages. Their API reports are built first, so that the other reports can
 * import those types.
 */
const FOUNDATIONS = ['client', 'registry', 'connect', 'streams']

/** Compiles the declarations of a checkout into `output`, and returns the report of each published package. */
export function readReports(root: string, output: string, isExempt?: Exemption): ReadonlyMap<string, Report> {
  const args = [COMPILER, '-p', join(root, 'tsconfig.build.json'), '--outDir', output, '--checkers', '1']
  execFileSync(process.execPath, args, { stdio: ['ignore', 2, 2], env: { GOGC: '300', ...process.env } })
  const packages = workspacePackages(root)
  const source = (entry: string): string => `${packages.get(dirname(entry))?.directory}/src/${basename(entry)}.ts`
  const published = [...packages].filter(([, { manifest }]) => manifest.private !== true).map(([name]) => name)
  const entries = new Map(
    [...FOUNDATIONS, ...published.sort()].map((name) => [name, source(publicEntry(`${name}/index`))]),
  )
  entries.set('millrace', source('cli/index'))
  const read = (path: string): string => readFileSync(join(output, path.replace(/ts$/, 'd.ts')), 'utf8')
  const locate = (specifier: string): string | null =>
    workspaceName(specifier) === null ? null : source(entryOf(specifier))
  return createReports({ read, locate }, entries, isExempt)
}
