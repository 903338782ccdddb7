// What the migration asks a cluster about its access control.
import { ErrorCode } from '@millrace/base'
import { type Acl, AuthorizationError, type Client, KafkaError } from '@millrace/client'

/** Topics that are looked up at the same time. */
const CHUNK_SIZE = 50

/**
 * The ACLs of a cluster; null if it has no authorizer. SECURITY_DISABLED alone does not prove that: a node of an earlier release returns it to the clients
 * of other nodes, and so does a broker whose authorizer is not enabled yet. The settings of the brokers must agree.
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

/** Listings leave out the topics that the user may not describe. Returns the missing ACL for each of these unlisted topics to which that applies. */
export async function deniedTopics({ admin }: Client, names: readonly string[]): Promise<ReadonlyMap<string, string>> {
  const denied = new Map<string, string>()
  const check = (name: string): Promise<unknown> =>
    admin.describeTopic(name).catch((error: unknown) => {
      // Any other error leaves the caller with what the listing says.
      if (error instanceof AuthorizationError) denied.set(name, error.needing('read').message)
    })
  for (let from = 0; from < names.length; from += CHUNK_SIZE)
    await Promise.all(names.slice(from, from + CHUNK_SIZE).map(check))
  return denied
}
