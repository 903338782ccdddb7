// Procedures for hanging transactions.
import { createClient } from '@millrace/client'
import { Kafka, logLevel } from 'kafkajs'
import { expect } from 'vitest'
import type { Procedure } from './procedure.ts'
import { type Site, TOPIC } from './site.ts'

/** An age above the maximum transaction timeout, so that the hanging transaction may be aborted. */
const TWENTY_MINUTES_MS = 20 * 60_000

/**
 * Creates a hanging transaction. Leaves a transaction open, and deletes its transactional ID from the coordinator's
 * log, so that the coordinator forgets the transaction at its next restart.
 */
async function leaveHanging(site: Site, transactionalId: string, partition: number): Promise<void> {
  const kafka = new Kafka({ brokers: site.cluster.bootstrap, logLevel: logLevel.NOTHING })
  const producer = kafka.producer({ transactionalId, idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  const transaction = await producer.transaction()
  const timestamp = String(Date.now() - TWENTY_MINUTES_MS)
  await transaction.send({ topic: TOPIC, messages: [{ partition, value: 'open', timestamp }] })
  await producer.disconnect()
  // Use the client ID of Kafka's tools, the only one that may write to internal topics.
  await using tool = createClient({ bootstrap: site.cluster.bootstrap, clientId: '__admin_client' })
  const key = Buffer.concat([Buffer.from([0, 0, 0, transactionalId.length]), Buffer.from(transactionalId)])
  const { partitions } = await site.client.admin.describeTopic('__transaction_state')
  for (const each of partitions)
    await tool.producer().send({ topic: '__transaction_state', partition: each.partition, key, value: null })
  await site.restartInTurn()
}

export const TRANSACTIONS: readonly Procedure[] = [
  {
    name: 'abort a transaction that stays open',
    follows: true,
    run: async (site) => {
      const [began, goOn] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
      const open = site.client.producer({ transactionalId: 'billing' }).transaction(async (transaction) => {
        await transaction.send({ topic: TOPIC, partition: 1, value: 'never committed' })
        began.resolve()
        await goOn.promise
      })
      const failure = open.then(
        () => 'none',
        (error: Error) => error.message,
      )
      await Promise.race([began.promise, open])
      expect(await site.run('topics-and-groups', 'millrace transaction describe billing')).toContain(TOPIC)
      await site.run('topics-and-groups', 'millrace transaction abort billing', {}, 'No transaction of billing is open')
      goOn.resolve()
      expect(await failure).toMatch(/another producer|abort/i)
    },
  },
  {
    name: 'end a transaction that hangs',
    follows: true,
    run: async (site) => {
      await leaveHanging(site, 'lost', 3)
      await site.client.producer().send({ topic: TOPIC, partition: 3, value: 'behind it' })
      expect(await site.run('topics-and-groups', 'millrace transaction describe --topic')).toContain('hangs')
      await site.run('topics-and-groups', 'millrace transaction abort --topic', {}, 'No hanging transactions')
      const committed: string[] = []
      const assign = [{ topic: TOPIC, partition: 3 }]
      for await (const { value } of site.client.consumer({ assign, until: 'end', committedOnly: true }))
        committed.push(Buffer.from(value ?? []).toString())
      expect(committed).toEqual(['behind it'])
    },
  },
]
