// Runs the streams example that uses a language model. The example is installed in a separate project, because the
// model and its library are too large to be dependencies of this repository.
// Takes some minutes. Needs the npm registry and Hugging Face.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { createTestCluster } from '@millrace/testing'
import { program } from '../../harness/program.ts'

const USAGE = `npm run e2e -- streams-model

Sorts three messages with a model, as docs/streams/async.md shows. The first run downloads about 500 MB into .cache/streams-model.`

const LIBRARY = '@huggingface/transformers@4'
const ROOT = join(import.meta.dirname, '../../../..')
const PROJECT = join(ROOT, '.cache/streams-model')
const EXAMPLE = 'packages/sdk/streams/examples/support.ts'
const TEAMS = ['billing', 'delivery', 'repair']

/** A standalone project, with the packages of this checkout. */
function install(): void {
  const scope = join(PROJECT, 'node_modules/@millrace')
  if (!existsSync(scope)) {
    mkdirSync(PROJECT, { recursive: true })
    writeFileSync(join(PROJECT, 'package.json'), JSON.stringify({ private: true, type: 'module' }))
    const args = ['install', '--ignore-scripts', '--no-audit', '--no-fund', LIBRARY]
    execFileSync('npm', args, { cwd: PROJECT, stdio: ['ignore', 2, 2] })
    mkdirSync(scope)
    for (const name of ['client', 'streams']) symlinkSync(join(ROOT, 'packages/sdk', name), join(scope, name))
  }
  copyFileSync(join(ROOT, EXAMPLE), join(PROJECT, 'support.ts'))
}

/**
 * Runs the example until it has printed `count` lines, then kills it and returns the lines. An earlier exit means that
 * the example failed.
 */
async function run(broker: string, count: number): Promise<string[]> {
  const cwd = mkdtempSync(join(PROJECT, 'run-'))
  const program = join(dirname(cwd), 'support.ts')
  const child = spawn(process.execPath, [program, broker], { cwd, stdio: ['ignore', 'pipe', 'inherit'] })
  const ended = once(child, 'exit')
  const lines: string[] = []
  for await (const line of createInterface(child.stdout)) if (lines.push(line) === count) break
  child.kill()
  await ended
  return lines
}

program(USAGE, {})
install()
await using cluster = await createTestCluster()
const lines = await run(cluster.bootstrap[0] ?? '', TEAMS.length)
process.stdout.write(`${lines.join('\n')}\n`)
const isRight = TEAMS.every((team, at) => lines[at]?.includes(`"team":"${team}"`))
process.stdout.write(isRight ? 'each message has the right team\n' : 'these are not the right teams\n')
process.exitCode = isRight ? 0 : 1
