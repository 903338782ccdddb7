import type { BrokerDescription, TopicMetadata } from '@millrace/client'
import { expect, it } from 'vitest'
import { newReplicas } from '../../src/balance/replication-factor.ts'

const broker = (id: number, rack: string | null, isOpen = true) => {
  const description: BrokerDescription = { id, host: 'h', port: 1, rack, fenced: false }
  return { ...description, isRunning: true, isOpen }
}

function planned(
  replicas: readonly (readonly number[])[],
  factor: number,
  isr = replicas,
  brokers = [broker(1, 'a'), broker(2, 'a'), broker(3, 'b'), broker(4, 'b'), broker(5, 'c', false)],
): readonly (readonly number[])[] {
  const partitions = replicas.map((each, partition) => ({ topic: 't', partition, replicas: each, bytes: 0 }))
  const described = { name: 't', partitions: isr.map((each, partition) => ({ partition, isr: each })) }
  const topics = [described] as unknown as readonly TopicMetadata[]
  return newReplicas({ brokers, partitions, topics }, 't', factor).map((move) => move.replicas)
}

it('new replicas go to other racks and to the brokers with the fewest replicas', () => {
  expect(planned([[1], [1], [4]], 2)).toEqual([
    [1, 3],
    [1, 3],
    [4, 2],
  ])
})

it('out-of-sync replicas are removed first, then replicas that share a rack, and the preferred leader last', () => {
  expect(planned([[1, 2, 3]], 2)).toEqual([[1, 3]])
  expect(planned([[1, 2, 3]], 2, [[1, 2]])).toEqual([[1, 2]])
  expect(planned([[1, 2, 3]], 1, [[2]])).toEqual([[2]])
})

it('cordoned brokers get no new replicas', () => expect(() => planned([[1]], 5)).toThrow('there are 4'))

it('a broker without a rack counts as a rack of its own', () => {
  const brokers = [broker(1, 'a'), broker(2, null), broker(3, 'b')]
  expect(
    planned(
      [
        [1, 2, 3],
        [2, 1],
        [2, 3],
      ],
      2,
      undefined,
      brokers,
    ),
  ).toEqual([[1, 3]])
})
