// Runs the workloads of docs/reference/chaos.md exactly as the page shows them.
import { execFile, spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, expect, it } from 'vitest'
import { MAIN } from '../../src/harness/cluster/node-program.ts'

/** A timeout that only detects hangs. */
const TIMEOUT = { timeout: 600_000 }
const E2E = join(import.meta.dirname, '../..')
const MANUAL = readFileSync(join(E2E, '../docs/reference/chaos.md'), 'utf8')
const PASSED = { verdict: 'passed', totals: { lost: 0, doubled: 0, reordered: 0 } }
const hasPip = spawnSync('python3', ['-m', 'pip', '-V'], { stdio: 'ignore' }).status === 0
const cwd = mkdtempSync(join(tmpdir(), 'millrace-chaos-workloads-'))
const run = (program: string, ...args: string[]) => promisify(execFile)(program, args, { cwd })

afterAll(() => rmSync(cwd, { recursive: true, maxRetries: 10 }))

function extract(language: string, file: string): void {
  const [, code] = new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\``, 'ms').exec(MANUAL) ?? []
  writeFileSync(join(cwd, file), code as string)
}

async function runChaos(workload: string): Promise<unknown> {
  const faults = ['--in', 'processes', '--faults', 'kill', '--seed', '1', '--minutes', '0.1']
  const { stdout } = await run(process.execPath, MAIN, 'chaos', '--workload', workload, ...faults, '--json')
  return JSON.parse(stdout)
}

it.skipIf(!hasPip)('the Python program of the manual passes while nodes are killed', TIMEOUT, async () => {
  extract('python', 'workload.py')
  const requirements = join(E2E, 'recipes/python/requirements.txt')
  await run('python3', '-m', 'pip', 'install', '--no-compile', '--target', '.', '-r', requirements)
  expect(await runChaos('python3 workload.py')).toMatchObject(PASSED)
})

it('the module of the manual passes while nodes are killed', TIMEOUT, async () => {
  extract('js', 'workload.mjs')
  symlinkSync(join(E2E, 'node_modules'), join(cwd, 'node_modules'))
  expect(await runChaos('workload.mjs')).toMatchObject(PASSED)
})
