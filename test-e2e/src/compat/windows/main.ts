// Installs the packed tarball as on Windows, and tests it under Wine. Covers development clusters, kills and restarts,
// a test cluster, the console and a query. Takes three minutes. Run `npm run setup -- wine` first.
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { freePort } from '../../../../packages/cli/test/dev-ports.ts'
import { exitWith, program } from '../../harness/program.ts'
import { HAS_WINE, runOnWindows } from './wine.ts'

const USAGE = `npm run e2e -- windows [--step NAME] [--tarball FILE]
Runs the Windows build of Node under Wine, with the package installed from its tarball.
  --step      only this one, may be repeated: memory, data, names, three-nodes, failover, test-cluster
  --tarball   of the package millrace, from npm run pack:packages; without it the package is built first
The exit code is 1 if a step has failed.`

const { values, say } = program(USAGE, { step: [], tarball: null })

function pack(directory: string): string {
  const script = join(import.meta.dirname, '../../../../scripts/pack.ts')
  const paths = execFileSync(process.execPath, [script, directory], { encoding: 'utf8' }).split('\n')
  return paths.find((path) => /millrace-[\d.]+\.tgz$/.test(path)) as string
}

async function run(): Promise<boolean> {
  if (!HAS_WINE) throw new Error('Wine with Node for Windows is missing. Run: npm run setup -- wine')
  const directory = mkdtempSync(join(tmpdir(), 'millrace-windows-'))
  try {
    const tarball = values.tarball === undefined ? pack(directory) : resolve(values.tarball)
    const { passed, output } = await runOnWindows({ tarball, steps: values.step, port: await freePort(3) })
    say(output.trimEnd())
    return passed
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}

await exitWith(run())
