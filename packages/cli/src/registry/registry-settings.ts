import { ErrorCode, type Logger } from '@millrace/base'
import { type Client, KafkaError } from '@millrace/client'
import type { AuthorizerSettings } from '@millrace/registry-server'
import type { ServerSettings } from '../serving/server-settings.ts'

const SUPER_USERS = 'super.users'
const WITHOUT_RULES = 'allow.everyone.if.no.acl.found'

/** The authorizer settings that apply besides ACLs. Apache Kafka hides them, so the registry's own settings take precedence. */
export async function authorizerSettings(
  client: Client,
  own: ServerSettings,
  log: Logger,
): Promise<AuthorizerSettings> {
  const ofNodes = await nodeSettings(client)
  const hidden = [SUPER_USERS, WITHOUT_RULES].filter((key) => !own.has(key) && ofNodes(key) === null)
  if (hidden.length > 0)
    log.warn(
      { keys: hidden },
      'the brokers do not expose these settings to the registry, so only ACLs grant access; set them in --config',
    )
  const valueOf = (key: string): string => own.get(key) ?? ofNodes(key) ?? ''
  return {
    superUsers: valueOf(SUPER_USERS)
      .split(';')
      .map((user) => user.trim()),
    allowWithoutAcls: valueOf(WITHOUT_RULES).toLowerCase() === 'true',
  }
}

/** Finds a setting of the brokers: null if it is hidden, undefined if it is not set. */
async function nodeSettings({ admin }: Client): Promise<(key: string) => string | null | undefined> {
  const { brokers } = await admin.describeCluster()
  try {
    const configs = await admin.brokerConfigs(brokers[0]?.id ?? 0)
    const values = new Map(configs.map(({ name, value }) => [name, value]))
    return (key) => values.get(key)
  } catch (error) {
    if (error instanceof KafkaError && error.code === ErrorCode.CLUSTER_AUTHORIZATION_FAILED) return () => null
    throw error
  }
}
