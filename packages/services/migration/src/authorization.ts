// Reads a cluster's ACLs and probes permissions for a migration.
import { ErrorCode, toChunks } from '@millrace/base'
import { type Acl, AuthorizationError, type Client, KafkaError } from '@millrace/client'

/** The number of topics that are looked up concurrently. */
const CHUNK_SIZE = 50

/**
 * Returns a cluster's ACLs, or null if the brokers' settings confirm that the cluster has no authorizer.
 *
 * A SECURITY_DISABLED error is not proof enough. Brokers also return that error before their authorizer is enabled, and
 * earlier releases return it to the clients of other nodes.
 */
export async function listAcls({ admin }: Client): Promise<readonly Acl[] | null> {
  try {
    return await admin.acls.list()
  } catch (error) {
    if (!(error instanceof KafkaError && error.code === ErrorCode.SECURITY_DISABLED)) throw error
    const { brokers } = await admin.describeCluster()
    const settings = await Promise.all(brokers.map(({ id }) => admin.brokerConfigs(id)))
    const enabled = brokers.find((_, at) =>
      settings[at]?.some(({ name, value }) => name === 'authorizer.class.name' && (value ?? '') !== ''),
    )
    if (enabled === undefined) return null
    throw new Error(
      `broker ${enabled.id} has an authorizer, but the request for ACLs got SECURITY_DISABLED: finish the upgrade, or set authorizer.class.name on all nodes`,
      { cause: error },
    )
  }
}

/**
 * Checks which of these topics are absent from the topic listing because the user may not describe them. Maps each such
 * topic to a message that names the missing ACL.
 */
export async function deniedTopics({ admin }: Client, names: readonly string[]): Promise<ReadonlyMap<string, string>> {
  const denied = new Map<string, string>()
  const check = (name: string): Promise<unknown> =>
    admin.describeTopic(name).catch((error: unknown) => {
      // After any other error, the topic is assumed not to exist, as the listing suggests.
      if (error instanceof AuthorizationError) denied.set(name, error.needing('read').message)
    })
  for (const some of toChunks(names, CHUNK_SIZE)) await Promise.all(some.map(check))
  return denied
}
