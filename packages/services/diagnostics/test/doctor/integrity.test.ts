import type { Admin, BrokerIntegrity } from '@millrace/client'
import { expect, it } from 'vitest'
import { checkIntegrity } from '../../src/doctor/integrity.ts'

const UPGRADED: BrokerIntegrity = {
  broker: 1,
  intervalMs: 604_800_000,
  oldestCheckAgeMs: 5_000,
  repairedSegments: 0,
  repaired: [],
  damagedSegments: 0,
  damaged: [],
}

/** Returns the messages for a cluster in which only broker 1 scrubs. */
async function messages(...ids: number[]): Promise<string[]> {
  const integrity = { describe: async (id: number) => (id === 1 ? UPGRADED : null) }
  const brokers = ids.map((id) => ({ id }))
  return (await checkIntegrity({ integrity } as Admin, brokers)).map(({ message }) => message)
}

it('does not claim that the logs of a freshly upgraded broker have been checked', async () => {
  expect(await messages(1)).toEqual([expect.stringMatching(/no replica has waited for a check for more than 5 s\.$/)])
})

it('reports nothing if no broker scrubs, as in Apache Kafka', async () => {
  expect(await messages(2, 3)).toEqual([])
})
