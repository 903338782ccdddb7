import { expect, it } from 'vitest'
import type { Action } from '../../../src/run/plan/action.ts'
import type { Plan } from '../../../src/run/plan/plan.ts'
import { runPlan } from '../../../src/run/run.ts'
import { small } from '../small-plan.ts'

const S = 1_000_000

/** Runs a plan with these operator actions, and returns the nodes' log lines with their times. */
async function operated(
  acts: readonly Action[],
  changes: Partial<Plan> = {},
): Promise<readonly (readonly [number, string])[]> {
  const plan = small({ acts, horizonUs: 14 * S, ...changes })
  const report = await runPlan(plan, { traceLines: 10_000 })
  expect(report.violation).toBeNull()
  expect(Object.values(report.faults).reduce((sum, count) => sum + count, 0)).toBe(acts.length)
  return report.trace.map(({ atUs, who, text }) => [atUs, `${who}: ${text}`])
}

it('controllers that change addresses one by one are found immediately, including by brokers', async () => {
  const move = (node: number, atUs: number): Action => ({ kind: 'new-address', atUs, forUs: S / 10, nodes: [node] })
  const result = await operated([
    move(2, 5 * S),
    move(3, 7 * S),
    { kind: 'kill', atUs: 9 * S, forUs: 3 * S, nodes: [1] },
  ])
  const registered = result.filter(([, text]) => text.includes('registered with controller')).map(([atUs]) => atUs)
  expect(registered.filter((atUs) => atUs > 9 * S && atUs < 10 * S)).toHaveLength(2)
  expect(
    result.filter(([, text]) => text.includes('a broker was fenced') && !text.includes('nothing listens')),
  ).toEqual([])
})

it('a second node with the same ID is rejected, whether its disk is empty or a copy', async () => {
  const second = (atUs: number, disk: 'empty' | 'copy'): Action => ({
    kind: 'second-node',
    atUs,
    forUs: 3 * S,
    node: 1,
    disk,
  })
  const result = await operated([second(5 * S, 'empty'), second(9 * S, 'copy')])
  const texts = result.map(([, text]) => text)
  expect(texts.some((text) => text.startsWith('node1-second-1: error: another node 1 is running'))).toBe(true)
  expect(texts.some((text) => text.startsWith('node1-second-2: stopped itself'))).toBe(true)
})

it('a cluster keeps its ID when its founding node gets a new disk, a new first directory, or temporarily loses its vote', async () => {
  const result = await operated(
    [
      { kind: 'unmount', atUs: 4 * S, forUs: 2 * S, node: 1, directory: 0 },
      { kind: 'new-folder', atUs: 8 * S, forUs: S / 10, node: 1 },
      { kind: 'remove-vote', atUs: 10 * S, forUs: 2 * S, node: 1 },
    ],
    { initialVoters: [1] },
  )
  expect(result.filter(([, text]) => text.includes('creating a new cluster'))).toHaveLength(1)
})

it('a node runs without an unmounted data disk, but waits for the disk with the metadata log', async () => {
  const unmount = (directory: number, atUs: number): Action => ({
    kind: 'unmount',
    atUs,
    forUs: 2 * S,
    node: 2,
    directory,
  })
  const mounts = ['/data', '/more']
  const properties = { ...small().properties, 'log.dirs': mounts.join() }
  const result = await operated([unmount(1, 4 * S), unmount(0, 9 * S)], { mounts, properties })
  const texts = result.map(([, text]) => text)
  expect(texts.some((text) => text.includes('log directory /more is offline'))).toBe(true)
  expect(texts.some((text) => text.startsWith('node2: could not start: The directory /data of the metadata log'))).toBe(
    true,
  )
})
