// Runs the recipes of docs/start/recipes.md with the test runners and clients of their languages. scripts/docs.ts
// checks that the page shows these files.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { JAVA_OPTIONS } from '../../conformance/clients/java-clients.ts'
import { pathWithMillrace } from '../../src/harness/cluster/node-program.ts'

/** A timeout that only detects hangs. The first run has to download and compile the clients. */
const TIMEOUT_MS = 1_200_000

const directory = mkdtempSync(join(tmpdir(), 'millrace-recipes-'))
const bin = join(directory, 'bin')
cpSync(join(import.meta.dirname, '../../recipes'), directory, { recursive: true })
mkdirSync(bin)
const PATH = pathWithMillrace(bin)

afterAll(() => rmSync(directory, { recursive: true, maxRetries: 10 }))

function has(program: string, ...args: string[]): boolean {
  return spawnSync(program, args, { stdio: 'ignore' }).status === 0
}

/**
 * Runs a recipe and returns its output. This waits for the output pipes to close, so it hangs if the recipe leaves its
 * `millrace dev` process running.
 */
async function run(recipe: string, program: string, ...args: string[]): Promise<string> {
  const env = {
    ...process.env,
    PATH,
    CGO_ENABLED: '0',
    GOGC: '400',
    MAVEN_OPTS: [...JAVA_OPTIONS, process.env['MAVEN_OPTS'] ?? ''].join(' '),
  }
  const child = spawn(program, args, { cwd: join(directory, recipe), env, stdio: ['ignore', 'pipe', 'pipe'] })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk: Buffer) => (output += chunk.toString()))
  const [code] = await once(child, 'close')
  if (code !== 0) throw new Error(`${program} ${args.join(' ')} ended with ${code}:\n${output}`)
  return output
}

it.skipIf(!has('python3', '-m', 'pip', '-V'))('the recipe for pytest passes', { timeout: TIMEOUT_MS }, async () => {
  await run('python', 'python3', '-m', 'pip', 'install', '--no-compile', '--target', '.', '-r', 'requirements.txt')
  // Disable any pytest plugins installed on this machine.
  const output = await run('python', 'python3', '-m', 'pytest', '--disable-plugin-autoload', 'test_orders.py')
  expect(output).toContain('1 passed')
})

it.skipIf(!has('go', 'version'))('the recipe for go test passes', { timeout: TIMEOUT_MS }, async () => {
  // Disable vet and optimizations to speed up the first build of the Go client. The remaining flags match the flags
  // used to build the test S3 server, so that Go reuses the standard library from that build's cache.
  const flags = ['-vet=off', '-trimpath', '-gcflags=all=-l -dwarf=false', '-gcflags=github.com/...=-N -l -dwarf=false']
  const output = await run('go', 'go', 'test', '-v', '-count=1', ...flags)
  expect(output).toContain('--- PASS: TestAnOrderArrives')
})

it.skipIf(!has('mvn', '--version'))('the recipe for JUnit passes', { timeout: TIMEOUT_MS }, async () => {
  const output = await run('java', 'mvn', '-B', 'test', `-DargLine=${JAVA_OPTIONS.join(' ')}`)
  expect(output).toContain('Tests run: 1, Failures: 0, Errors: 0, Skipped: 0')
})
