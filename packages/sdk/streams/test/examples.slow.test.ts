import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { expect, it } from 'vitest'
import { startCluster, stateFolder } from './run/workers.ts'

/**
 * Runs an example program and returns its first `count` lines of output, without colours and with timestamps masked.
 */
async function output(name: string, { count, broker }: { count: number; broker: string }): Promise<string[]> {
  const program = fileURLToPath(new URL(`../examples/${name}`, import.meta.url))
  const cwd = await stateFolder()
  const child = spawn(process.execPath, [program, broker], { cwd, stdio: ['ignore', 'pipe', 'inherit'] })
  const lines: string[] = []
  for await (const line of createInterface(child.stdout)) {
    lines.push(line.replaceAll(/\d{13}/g, 'TIME'))
    if (lines.length === count) break
  }
  const ended = once(child, 'exit')
  child.kill()
  await ended
  return lines
}

it('the examples run with one command, and print their results', async () => {
  await using cluster = await startCluster({ secured: false })
  const [broker = ''] = cluster.bootstrap
  const run = (name: string, count: number): Promise<string[]> => output(name, { count, broker })
  const [revenue, words, fraud] = await Promise.all([run('revenue.ts', 2), run('word-count.ts', 6), run('fraud.ts', 1)])
  expect(revenue).toEqual([
    '{"key":"ada","start":TIME,"end":TIME,"n":2,"spend":5}',
    '{"key":"ada","start":TIME,"end":TIME,"n":1,"spend":10}',
  ])
  expect(words).toEqual(['to 1', 'be 1', 'or 1', 'not 1', 'to 2', 'be 2'])
  expect(fraud).toEqual(['{"card":"4711","trial":0.5,"amount":900}'])
})
