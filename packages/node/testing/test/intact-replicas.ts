import type { Client } from '@millrace/client'
import { expect } from 'vitest'

/** Verifies all topics, including the internal ones, and expects neither a finding nor a difference. */
export async function expectIntactReplicas({ admin }: Pick<Client, 'admin'>): Promise<void> {
  const topics = await admin.listTopics()
  const results = (await Promise.all(topics.map(({ name }) => admin.integrity.verify(name)))).flat()
  expect(results.filter(({ status }) => status !== 'intact')).toEqual([])
  expect(results.some(({ replicas }) => replicas.some(({ checkedBytes }) => checkedBytes > 0))).toBe(true)
  // A read may have found something, and had it repaired, before the verification began.
  const brokers = new Set(results.flatMap(({ replicas }) => replicas.map(({ broker }) => broker)))
  for (const broker of brokers) expect(await admin.integrity.describe(broker)).toMatchObject({ repairedSegments: 0 })
}
