import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createTestCluster } from '@millrace/testing'
import { afterAll, expect, test } from 'vitest'
import { runChaos } from '../../src/run/run.ts'
import type { ChaosNode, ChaosReport, Environment } from '../../src/types.ts'

const directory = mkdtempSync(join(tmpdir(), 'chaos-program-'))
const cluster = await createTestCluster()
let runs = 0

afterAll(async () => {
  await cluster[Symbol.asyncDispose]()
  rmSync(directory, { recursive: true })
})

/** Runs a module that executes `first`, and then writes correctly. The only fault does nothing, or interrupts the run. */
function run(first: string, { interrupts = false } = {}): Promise<ChaosReport> {
  const module = join(directory, `${++runs}.mts`)
  writeFileSync(
    module,
    `import { createClient } from '${new URL('../../../../sdk/client/src/index.ts', import.meta.url).href}'
    export default async ({ bootstrap, topic, signal, report }) => {
      const producer = createClient({ bootstrap }).producer()
      const store = (value: string) => producer.send({ topic, partition: 0, value })
      const write = async (value: string) => (report({ send: value }), await store(value), report({ ack: value }))
      console.log('This is no operation.')
      ${first}
      for (let at = 0; !signal.aborted; at++) await write('v' + at)
    }`,
  )
  const environment: Environment = {
    name: 'processes',
    nodes: [{ id: 1, running: true } as ChaosNode],
    bootstrap: cluster.bootstrap,
    whyUnsupported: () => null,
    links: async () => {},
    close: async () => {},
  }
  const interrupt = new AbortController()
  const inject = async (): Promise<boolean> => {
    if (interrupts) interrupt.abort()
    return true
  }
  return runChaos({
    environment,
    minutes: 5,
    seed: 1,
    version: 'test',
    signal: interrupt.signal,
    program: { module },
    clients: { prefix: `run${runs}-` },
    mixes: [
      {
        lengthMs: 0,
        needsSync: false,
        faults: [{ kind: 'custom', name: 'nothing', inject, fromMs: 0, forMs: 0, nodes: [] }],
      },
    ],
  })
}

test('a correct client passes', async () => {
  const report = await run(`await write('a'); await write('b'); report({ read: 'a' }); report({ read: 'b' })`)
  expect(report).toMatchObject({ verdict: 'passed', reasons: [], violations: [] })
})

test('a client that loses, doubles, reorders and skips records fails, even if the run is interrupted', async () => {
  const report = await run(
    `report({ send: 'lost' }); report({ ack: 'lost' })
    await write('twice'); await store('twice')
    report({ send: 'late' }); await write('early'); await store('late'); report({ ack: 'late' })
    await write('last'); report({ read: 'early' }); report({ read: 'last' })`,
    { interrupts: true },
  )
  expect(report).toMatchObject({ verdict: 'failed', totals: { lost: 1, doubled: 1, reordered: 1, unread: 0 } })
  expect(report.violations.map(({ message }) => message.split(' ', 2).join(' '))).toEqual([
    'lost-write: lost',
    'duplicate: twice',
    'reordered: late',
    'poll-skip: late',
  ])
})

test.each([
  ['', true, 'The run was interrupted'],
  [`await write('a'); throw new Error('out of luck')`, false, /exited with code 1 before the run ended.*out of luck/s],
  [`await write('a'); report({ sent: 'b' })`, false, 'Line 3 '],
  [`await store('secret')`, false, 'No "send" line announced 1 of the records'],
])('the run is inconclusive after "%s", interrupted: %s', async (first, interrupts, reason) => {
  const { verdict, reasons } = await run(first, { interrupts })
  expect(reasons?.join('\n')).toMatch(reason)
  expect(verdict).toBe('inconclusive')
})
