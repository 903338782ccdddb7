// `npm run api` checks the public API of the published packages. The released API is compiled from the git history, so
// editing the checked-in API reports cannot hide a breaking change.
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { LAST_RELEASE, releases } from '../../test-e2e/src/harness/cluster/released-program.ts'
import { readManifest, ROOT } from '../workspace.ts'
import { exemptionOf, findBreaks } from './compatibility.ts'
import { findUndocumented } from './doc-comments.ts'
import { readReports } from './read-reports.ts'
import type { Report } from './report.ts'

const USAGE = `npm run api [-- OPTIONS]

Checks that the reports in api/ are current, that the names and signatures of the last release still work unless
CHANGELOG.md names them, and that public functions and options have doc comments.

  --write   Updates the reports.
  --json    Prints the problems as JSON.
`

function compareWithRelease(current: ReadonlyMap<string, Report>, work: string): string[] {
  if (!releases.includes(LAST_RELEASE)) {
    process.stderr.write(`api: not compared with ${LAST_RELEASE}, which this clone lacks; run git fetch --unshallow\n`)
    return []
  }
  process.stderr.write(`api: comparing with the release ${LAST_RELEASE}\n`)
  const checkout = join(work, 'release')
  mkdirSync(checkout)
  const paths = ['package.json', 'tsconfig*.json', 'packages/*/package.json', 'packages/*/src/*']
  const input = execFileSync('git', ['archive', LAST_RELEASE, ...paths], { cwd: ROOT, maxBuffer: 1 << 30 })
  execFileSync('tar', ['-xf', '-'], { cwd: checkout, input })
  const isExempt = exemptionOf(readFileSync(join(ROOT, 'CHANGELOG.md'), 'utf8'), readManifest(checkout).version)
  return findBreaks(readReports(checkout, join(work, 'released'), isExempt), current, join(work, 'uses')).map(
    (message) =>
      `${message}\n  Programs for ${LAST_RELEASE} may use it. Keep the released form, or name it in CHANGELOG.md with the upgrade step.`,
  )
}

function checkFile(name: string, report: Report): string[] {
  const [file, text] = [join(ROOT, 'api', `${name}.d.ts`), report.toString()]
  if (options.write) writeFileSync(file, text)
  const isCurrent = existsSync(file) && readFileSync(file, 'utf8') === text
  return isCurrent ? [] : [`api/${name}.d.ts is out of date; run npm run api -- --write`]
}

function findProblems(): string[] {
  mkdirSync(join(ROOT, '.cache'), { recursive: true })
  const work = mkdtempSync(join(ROOT, '.cache', 'api-'))
  try {
    process.stderr.write('api: compiling the declarations\n')
    const reports = readReports(ROOT, join(work, 'current'))
    return [
      ...[...reports].flatMap(([name, report]) => checkFile(name, report)),
      ...new Set([...reports.values()].flatMap(findUndocumented)),
      ...compareWithRelease(reports, work),
    ]
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
}

const flag = { type: 'boolean' } as const
const { values: options } = parseArgs({ options: { write: flag, json: flag, help: flag } })
if (options.help) process.stdout.write(USAGE)
else {
  const problems = findProblems()
  const lines = options.json ? [JSON.stringify({ problems })] : [...problems, `api: ${problems.length} problems`]
  process.stdout.write(`${lines.join('\n')}\n`)
  process.exitCode = problems.length === 0 ? 0 : 1
}
