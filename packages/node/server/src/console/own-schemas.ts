import { randomBytes, timingSafeEqual } from 'node:crypto'
import { VERSION, type World } from '@millrace/base'
import { type SchemaRegistry, schemaRegistry } from '@millrace/registry'
import {
  type OpenRegistryLog,
  type RegistryAccess,
  RegistryRefusal,
  type RegistryUser,
  aclsForSubjects,
  startRegistry,
  topicLog,
} from '@millrace/registry-server'
import { createAuthorizer } from '@millrace/security'
import type { NodeCluster } from '../cluster/node-cluster.ts'
import { LateLog } from '../registry/late-log.ts'
import { ANYBODY } from './node-entrance.ts'

const TOPIC = '_schemas'
const HOST = '127.0.0.1'
/** Shorter than the time that a person waits for a page. */
const TIMES = { timeoutMs: 5_000, openTimeoutMs: 0 }

export interface OwnSchemas {
  readonly schemas: SchemaRegistry
  close(): Promise<void>
}

/**
 * Starts a schema registry for the console of this node alone, so that the console needs neither a registry URL nor credentials. It reads its topic when a
 * page first needs a schema.
 */
export async function openSchemas({ log }: World, inside: NodeCluster): Promise<OwnSchemas> {
  const { broker, clock } = inside
  const client = inside.client({ clientId: 'console-schemas', retryTimeoutMs: TIMES.timeoutMs })
  const hasTopic = (): boolean => broker.context.image.topicByName(TOPIC) !== null
  const records = new ReadingLog(topicLog({ ...TIMES, client, clock, topic: TOPIC, log }), hasTopic)
  const token = randomBytes(32).toString('base64url')
  const info = { clusterId: broker.context.image.clusterId ?? '', version: VERSION }
  const place = { host: HOST, port: 0, info, log, access: accessWith(token, rightsIn(inside)) }
  try {
    const server = await startRegistry({ ...place, topic: records.start, isPassive: true })
    const close = async (): Promise<void> => {
      await server.close()
      await client.close({ timeoutMs: 0 })
    }
    return { schemas: schemaRegistry({ url: server.url, auth: { token } }), close }
  } catch (error) {
    await client.close({ timeoutMs: 0 })
    throw error
  }
}

/** Creates no topic: where there is none, there are no schemas. */
class ReadingLog extends LateLog {
  private readonly hasTopic: () => boolean

  constructor(open: OpenRegistryLog, hasTopic: () => boolean) {
    super(open)
    this.hasTopic = hasTopic
  }

  override async current(): Promise<void> {
    if (this.hasTopic()) await super.current()
  }
}

/** The console itself authorizes authenticated users. Anonymous users see what the ACLs allow everyone to see. */
function rightsIn({ broker, security }: NodeCluster): RegistryUser['may'] {
  const { config, image } = broker.context
  const hasLogin = security.authenticator !== null
  const authorizer = hasLogin ? null : createAuthorizer(config.properties, aclsForSubjects(image.acls))
  return (operation, type, name) => authorizer?.isAllowed(ANYBODY, operation, type, name) ?? true
}

/** Other processes on this machine reach the port, too, but do not know the token. */
function accessWith(token: string, may: RegistryUser['may']): RegistryAccess {
  const expected = Buffer.from(`Bearer ${token}`)
  return {
    enter: async ({ headers: { authorization = '' } }) => {
      const given = Buffer.from(authorization)
      if (given.length === expected.length && timingSafeEqual(given, expected)) return { name: 'console', may }
      throw new RegistryRefusal(401, 401, 'This registry is only for the console of its node.')
    },
  }
}
