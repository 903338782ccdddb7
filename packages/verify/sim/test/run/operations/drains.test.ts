import type { ClusterImage } from '@millrace/metadata'
import { expect, it } from 'vitest'
import type { Cluster } from '../../../src/run/cluster/cluster.ts'
import { Drains } from '../../../src/run/operations/drains.ts'
import type { AdminRequest } from '../../../src/workload/administrator.ts'
import type { WireConnection } from '../../../src/workload/wire.ts'

interface State {
  readonly brokers: readonly number[]
  readonly replicas: readonly number[]
  readonly removing?: readonly number[]
  readonly isCordoned?: boolean
  readonly fenced?: boolean
}

/** Builds just enough metadata, with one partition, to test draining broker 1. */
function image({ brokers, replicas, removing = [], isCordoned = false, fenced = false }: State): ClusterImage {
  const partition = { topic: 'events', partition: 0, replicas, removingReplicas: removing }
  return {
    brokers: new Map(brokers.map((id) => [id, { id, fenced: fenced && id === 1 }])),
    topics: new Map([['t', { partitions: [partition] }]]),
    partitionsOf: (id: number) => (replicas.includes(id) ? [partition] : []),
    configs: ({ name }: { readonly name: string }) =>
      new Map(isCordoned && name === '1' ? [['cordoned.log.dirs', '*']] : []),
  } as unknown as ClusterImage
}

/** The name of the request, and the request as text. */
function sent(request: AdminRequest | null): string | null {
  let text: string | null = null
  const sendRequest = (api: { readonly name: string }, _version: number, value: unknown): void =>
    void (text = `${api.name} ${JSON.stringify(value)}`)
  request?.send({ version: () => 0, request: sendRequest } as unknown as WireConnection, () => undefined)
  return text
}

it('a broker is emptied, stopped and unregistered, and comes back', () => {
  const events: string[] = []
  const nodes = [1, 2, 3].map((id) => ({ id, incarnation: id === 1 ? {} : null }))
  const cluster = {
    nodes,
    node: (id: number) => nodes[id - 1],
    stop: (id: number) => events.push(`stop ${id}`),
    bringBack: (id: number) => events.push(`start ${id}`),
  }
  const drains = new Drains(cluster as unknown as Cluster)
  const before = { brokers: [1, 2, 3], replicas: [1, 2] }
  expect(drains.mayLeave(1, image({ brokers: [1, 2], replicas: [1, 2] }))).toBe(false)
  expect(drains.mayLeave(1, image(before))).toBe(true)
  drains.begin(1)
  expect(sent(drains.next(image(before)))).toContain('"name":"cordoned.log.dirs","configOperation":0,"value":"*"')
  expect(sent(drains.next(image({ ...before, isCordoned: true })))).toContain('"replicas":[3,2]')
  expect(drains.next(image({ ...before, isCordoned: true, removing: [1] }))).toBeNull()
  const empty = { brokers: [1, 2, 3], replicas: [3, 2], isCordoned: true }
  expect([drains.next(image(empty)), events]).toEqual([null, ['stop 1']])
  Object.assign(nodes[0] as object, { incarnation: null })
  expect(sent(drains.next(image({ ...empty, fenced: true })))).toContain('{"brokerId":1}')
  const gone = { ...empty, brokers: [2, 3] }
  expect(drains.next(image(gone))).toBeNull()
  drains.end(1)
  expect(events).toEqual(['stop 1', 'start 1'])
  expect(sent(drains.next(image(gone)))).toContain('"configOperation":1')
})
