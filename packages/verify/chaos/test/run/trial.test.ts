import { Violation } from '@millrace/history-checker'
import { afterEach, expect, test, vi } from 'vitest'
import { run } from '../../src/nodes/commands.ts'
import { Brokers } from '../../src/run/brokers.ts'
import { Health } from '../../src/run/health.ts'
import type { PlannedFault } from '../../src/run/schedule.ts'
import { runTrial } from '../../src/run/trial.ts'
import type { ChaosNode, Trial } from '../../src/types.ts'

afterEach(() => vi.restoreAllMocks())

const failingCommand = () => run([process.execPath, '--eval', 'console.error("no daemon"); process.exit(1)'])
const crash = () => Promise.reject(new Error('Node 1 exited before it accepted clients.'))

let cluster: readonly ChaosNode[] = []

/** Runs a fault on node 1 of a fake cluster, and then one on node 2. `broken` replaces the methods of node 1. */
function trial(kind: 'kill' | 'pause', broken: object, losses: readonly Violation[] = []): Promise<Trial> {
  const nodes = [1, 2, 3].map((id) => ({
    id,
    running: true,
    kill: async () => void (nodes[id - 1]!.running = false),
    start: async () => void (nodes[id - 1]!.running = true),
    pause: () => nodes[id - 1]!.kill(),
    resume: () => nodes[id - 1]!.start(),
    ...(id === 1 && broken),
  })) as unknown as (ChaosNode & { running: boolean })[]
  cluster = nodes
  vi.spyOn(Brokers.prototype, 'discover').mockResolvedValue()
  vi.spyOn(Brokers.prototype, 'describe').mockResolvedValue({ clusterId: 'fake', brokers: [], topics: [] })
  vi.spyOn(Health.prototype, 'waitUntilHealthy').mockImplementation(async () =>
    nodes.every(({ running }) => running) ? null : '2 of 3 brokers are running',
  )
  const mixOf = (fault: Pick<PlannedFault, 'kind' | 'nodes'>) => ({
    lengthMs: 0,
    needsSync: false,
    faults: [{ ...fault, fromMs: 0, forMs: 0 }],
  })
  const nothing = async (): Promise<void> => {}
  return runTrial({
    seed: 1,
    environment: {
      name: 'own',
      nodes,
      bootstrap: ['127.0.0.1:1'],
      whyUnsupported: () => null,
      links: nothing,
      close: nothing,
    },
    workload: {
      progress: 1,
      start: nothing,
      close: nothing,
      check: async ({ isWhole }) => ({
        violations: [...losses, ...(isWhole ? [] : [new Violation('unreadable', 'writes-0 has no leader')])],
      }),
    },
    schedule: [mixOf({ kind, nodes: [1] }), mixOf({ kind: 'kill', nodes: [2] })],
  })
}

test('a cluster is not blamed if a command of the harness could not heal it', async () => {
  const { verdict, reasons } = await trial('kill', { start: failingCommand })
  expect(verdict).toBe('inconclusive')
  expect(reasons.join()).toContain('no daemon')
})

test('lost records fail a run even if a command of the harness has failed', async () => {
  const { verdict, violations } = await trial('kill', { start: failingCommand }, [new Violation('lost-write', 'a')])
  expect([verdict, violations.map(({ invariant }) => invariant)]).toEqual(['failed', ['lost-write']])
})

test('a node that crashes at its start fails the run', async () => {
  expect((await trial('kill', { start: crash })).verdict).toBe('failed')
})

test('a failed command does not spoil a run whose cluster has recovered', async () => {
  expect((await trial('pause', { pause: failingCommand })).verdict).toBe('passed')
})

test.each([
  ['the final healing', 1],
  ['the next fault', 2],
])('a node that exits by itself fails the run, although %s would restart it', async (_, id) => {
  const pause = async (): Promise<void> => cluster[id - 1]!.kill()
  const { verdict, violations } = await trial('pause', { pause, resume: async () => {} })
  expect([verdict, violations.map(({ message }) => message)]).toEqual([
    'failed',
    [`crashed: node ${id} exited by itself`],
  ])
})

test('a node that its supervisor has restarted fails the run', async () => {
  expect((await trial('pause', { hasCrashed: async () => true })).verdict).toBe('failed')
})

test('a run is inconclusive if it cannot find out whether a node has exited', async () => {
  const { verdict, reasons } = await trial('pause', { hasCrashed: failingCommand })
  expect([verdict, reasons[0]]).toEqual(['inconclusive', 'It is not known whether node 1 exited by itself.'])
})

test('a node that a fault has killed has not crashed', async () => {
  expect((await trial('kill', {})).verdict).toBe('passed')
})
