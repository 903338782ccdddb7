import { type Admin, createClient } from '@millrace/client'
import type { ConnectionSettings } from './client-settings.ts'

const QUORUM_TIMEOUT_MS = 3_000
/** The request timeout must exceed the 8 seconds that a broker waits when it relays a request to another node. */
const NODE_LIMITS = { requestTimeoutMs: 15_000, retryTimeoutMs: 2_000 }

/**
 * Returns the IDs of all brokers and controllers, including those that are down. If the quorum cannot be described,
 * reads the controllers from a broker's settings instead and passes the error to `onIncomplete`.
 */
export async function findNodes(admin: Admin, onIncomplete: (error: Error) => void): Promise<readonly number[]> {
  const brokers = (await admin.describeCluster({ includeFenced: true })).brokers.map(({ id }) => id)
  const controllers = await admin.quorum.describe({ timeoutMs: QUORUM_TIMEOUT_MS }).then(
    ({ voters, observers }) => [...voters, ...observers].map(({ id }) => id),
    (error: Error) => {
      onIncomplete(error)
      return configuredVoters(admin, brokers)
    },
  )
  return [...new Set([...brokers, ...controllers])].sort((a, b) => a - b)
}

async function configuredVoters(admin: Admin, brokers: readonly number[]): Promise<readonly number[]> {
  const requests = brokers.map((id) => admin.brokerConfigs(id, { timeoutMs: QUORUM_TIMEOUT_MS }))
  const settings = await Promise.any(requests).catch(() => [])
  const voters = settings.find(({ name }) => name === 'controller.quorum.voters')?.value ?? ''
  return Array.from(voters.matchAll(/(\d+)@/g), ([, id]) => Number(id))
}

/** Runs `use` with a separate admin client, so that a request to a hung node does not delay requests to other nodes. */
export async function withOwnAdmin<T>(connection: ConnectionSettings, use: (admin: Admin) => Promise<T>): Promise<T> {
  await using client = createClient({ clientId: 'millrace-cli', ...NODE_LIMITS, ...connection })
  return await use(client.admin)
}
