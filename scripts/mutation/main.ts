// Runs mutation tests with Stryker; see docs/internals/testing.md. Stryker is installed on demand, because CI does not
// need it.
import { execSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { TARGETS } from './targets.ts'

const VERSION = '10.1.1'
const ROOT = join(import.meta.dirname, '../..')
const INSTALLED = `.cache/stryker-${VERSION}`
const STRYKER = `${INSTALLED}/node_modules/@stryker-mutator/core/bin/stryker.js`

const [name = '', ...options] = process.argv.slice(2)
const target = Object.hasOwn(TARGETS, name) ? TARGETS[name] : undefined
if (target === undefined) {
  process.stderr.write(`Usage: npm run mutation -- ${Object.keys(TARGETS).join('|')} [options of "stryker run"]\n`)
  process.exit(name === '--help' ? 0 : 2)
}

process.chdir(ROOT)
if (!existsSync(STRYKER)) {
  process.stderr.write(`Installing Stryker into ${INSTALLED}\n`)
  const flags = '--ignore-scripts --no-audit --no-fund --loglevel error'
  execSync(`npm install --prefix ${INSTALLED} ${flags} @stryker-mutator/core@${VERSION}`, { stdio: 'inherit' })
}

const output = `.cache/mutation/${name}`
const config = {
  mutate: target.mutate,
  plugins: [join(import.meta.dirname, 'runner.ts')],
  testRunner: 'in-process',
  inProcess: { tests: target.tests },
  testRunnerNodeArgs: ['--min-semi-space-size=64', '--max-semi-space-size=64', '--max-old-space-size=1024'],
  coverageAnalysis: 'perTest',
  // Skip code that runs only at module load, because each such mutant would need a new process.
  ignoreStatic: true,
  ignorePatterns: ['**', ...[...target.mutate, ...target.tests].map((glob) => `!${glob}`)],
  symlinkNodeModules: false,
  disableTypeChecks: false,
  tempDirName: `${output}/sandbox`,
  incremental: true,
  incrementalFile: `${output}/report.json`,
  reporters: ['progress', 'clear-text', 'html'],
  clearTextReporter: { reportTests: false, reportMutants: false },
  htmlReporter: { fileName: `${output}/report.html` },
}
mkdirSync(output, { recursive: true })
writeFileSync(`${output}/config.json`, JSON.stringify(config))
const { status } = spawnSync(process.execPath, [STRYKER, 'run', `${output}/config.json`, ...options], {
  stdio: 'inherit',
  // A mutant must not overwrite the expected scenario transcripts.
  env: { ...process.env, MILLRACE_REWRITE: '0' },
})
process.exitCode = status ?? 1
