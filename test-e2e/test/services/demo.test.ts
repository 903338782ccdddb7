// Runs `millrace demo --break`, which kills one of its three nodes and stops one of its programs.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { expect, it } from 'vitest'
import { freePort } from '../../../packages/cli/test/dev-ports.ts'
import { CLI } from '../../src/harness/cluster/node-program.ts'

/** What `millrace demo --json` prints. */
interface Line {
  readonly event?: string
  readonly totals?: object
}

it('the demo survives the loss of a broker and a program without losing a position or a ride', async () => {
  const port = await freePort(3)
  const args = ['demo', '--break', '2', '--json', '--drivers', '600', '-p', String(port)]
  const child = spawn(process.execPath, [CLI, ...args], { stdio: ['ignore', 'pipe', 'inherit'] })
  const ended = once(child, 'exit')
  const lines: Line[] = []
  for await (const line of createInterface(child.stdout)) {
    const value = JSON.parse(line) as Line
    lines.push(value)
    if (value.event?.startsWith('All faults have been injected') === true) child.kill('SIGINT')
  }
  expect(await ended).toEqual([0, null])
  const events = lines.flatMap(({ event }) => (event === undefined ? [] : [event.replaceAll(/\d+(?:[.,]\d+)*/g, 'N')]))
  expect(events).toEqual([
    expect.stringMatching(
      /^Node N is killed\. It leads N of the N partitions with positions\. Their producers wait\. See http/,
    ),
    'After N s the nodes N and N lead all partitions, and are their in-sync replicas.',
    'Since the kill, no position took longer than N s to be acknowledged. Node N restarts.',
    'After N s node N has caught up, and is in sync in all partitions.',
    expect.stringMatching(/^The service arrival was stopped\. .* See http.*\/groups\/arrival$/),
    'The service arrival restarts, N positions behind.',
    'After N s it has caught up.',
    'All faults have been injected. The ride company keeps running until you stop it.',
    'Stopping: the drivers go offline, and the groups consume the remaining records.',
  ])
  expect(lines.at(-1)).toEqual({ totals: expect.objectContaining({ isComplete: true }) })
})
