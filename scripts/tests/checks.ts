// The checks that are not test files: types, lint, format, layers, docs and a seed of the simulator.
import { spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { ROOT, workspacePackages } from '../workspace.ts'

export interface Check {
  readonly name: string
  /** The Node arguments of each command. The commands run sequentially. */
  readonly commands: readonly (readonly string[])[]
}

export interface CheckResult {
  readonly name: string
  readonly passed: boolean
  readonly seconds: number
  /** The output of the failed commands. */
  readonly output: string
}

const OXLINT = ['node_modules/oxlint/bin/oxlint', '--deny-warnings']

/**
 * Returns the arguments for an incremental type check. A single checker uses the least CPU and leaves the other cores
 * to the tests.
 */
function tsc(project: string): readonly string[] {
  const remembered = join('.cache', 'types', `${project.replaceAll('/', '-')}.tsbuildinfo`)
  return [
    'node_modules/typescript/bin/tsc',
    '-p',
    project,
    '--checkers',
    '1',
    '--incremental',
    '--tsBuildInfoFile',
    remembered,
  ]
}

/**
 * The projects with a separate tsconfig: the pure packages, which exclude Node's types, and the console's browser code.
 */
const OWN_PROJECTS = Array.from(
  workspacePackages(ROOT).values(),
  ({ directory }) => `${directory}/tsconfig.json`,
).filter((path) => existsSync(join(ROOT, path)))

/** The checks that `npm test` runs. */
export const QUICK_CHECKS: readonly Check[] = [
  { name: 'format', commands: [['node_modules/oxfmt/bin/oxfmt', '--check', '.']] },
  { name: 'lint', commands: [OXLINT] },
  { name: 'layers', commands: [['scripts/layers.ts']] },
  { name: 'docs', commands: [['scripts/docs.ts']] },
  { name: 'types', commands: ['tsconfig.source.json', ...OWN_PROJECTS].map(tsc) },
]

/** Runs the simulator with a fixed seed, so that only a code change can make the check fail. */
export const SIMULATION: Check = {
  name: 'simulation',
  commands: [['packages/verify/sim/src/cli.ts', '--first', '17', '--seeds', '1', '--jobs', '1']],
}

/**
 * The checks of `npm run lint`. Each infers the types of all files, including tests, and takes as long as the whole
 * fast suite.
 */
export const TYPE_AWARE_CHECKS: readonly Check[] = [
  { name: 'types of tests', commands: [tsc('tsconfig.json')] },
  { name: 'type-aware lint', commands: [[...OXLINT, '--type-aware']] },
  { name: 'public API', commands: [['scripts/api/main.ts']] },
]

/** `npm run typecheck` checks all files, tests included. */
export const ALL_TYPES: Check = { name: 'types', commands: ['tsconfig.json', ...OWN_PROJECTS].map(tsc) }

/** Runs every command of a check, even after one has failed. */
export async function runCheck({ name, commands }: Check): Promise<CheckResult> {
  const started = performance.now()
  const failures: string[] = []
  for (const args of commands) {
    const failure = await runForFailure(args)
    if (failure !== null) failures.push(failure)
  }
  return {
    name,
    passed: failures.length === 0,
    seconds: (performance.now() - started) / 1000,
    output: failures.join(''),
  }
}

/** Resolves with the output of a command that fails, and with null if it succeeds. */
function runForFailure(args: readonly string[]): Promise<string | null> {
  // The type checker and the linter are Go programs. Fewer garbage collections save them CPU time.
  const env = { GOGC: '300', ...process.env }
  const child = spawn(process.execPath, args, { cwd: ROOT, env, stdio: ['ignore', 'pipe', 'pipe'] })
  const output: Buffer[] = []
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk: Buffer) => output.push(chunk))
  return new Promise((resolve) => {
    child.on('error', (error) => resolve(`${error.message}\n`))
    child.on('close', (code, signal) =>
      resolve(
        code === 0
          ? null
          : `${Buffer.concat(output).toString()}The check ended with ${signal ?? code}. To repeat it: node scripts/run.mjs ${args.join(' ')}\n`,
      ),
    )
  })
}
