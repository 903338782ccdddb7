import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto'
import { VERSION } from '@millrace/base'
import { type SchemaRegistry, schemaRegistry } from '@millrace/registry'
import {
  type OpenRegistryLog,
  type RegistryAccess,
  RestError,
  registryUser,
  startRegistry,
  subjectAuthorizer,
  topicLog,
} from '@millrace/registry-server'
import { ANONYMOUS, type Caller } from '@millrace/security'
import type { ServiceCluster } from '../services/service-cluster.ts'
import type { ServiceContext } from '../services/service.ts'
import { LazyLog } from '../registry/lazy-log.ts'

const TOPIC = '_schemas'
const HOST = '127.0.0.1'
/** The registry timeouts, shorter than a user is willing to wait for a page. */
const TIMES = { timeoutMs: 5_000, openTimeoutMs: 0 }

export interface OwnSchemas {
  /** The registry as this user sees it. */
  as(caller: Caller): SchemaRegistry
  close(): Promise<void>
}

/**
 * Starts a private schema registry for this node's console, so that the console needs no registry URL or credentials.
 * The registry does not read its topic until a console page needs a schema.
 */
export async function openSchemas(
  { world: { log }, node }: ServiceContext,
  cluster: ServiceCluster,
): Promise<OwnSchemas> {
  const { settings, clock } = cluster
  const client = cluster.client({ clientId: 'console-schemas', retryTimeoutMs: TIMES.timeoutMs })
  const hasTopic = (): Promise<boolean> => node.call('hasSchemasTopic')
  const records = new ReadOnlyLog(topicLog({ ...TIMES, client, clock, topic: TOPIC, log }), hasTopic)
  const tokens = new CallerTokens()
  const info = { clusterId: settings.clusterId, version: VERSION }
  const deps = {
    host: HOST,
    port: 0,
    info,
    log,
    access: accessWith(tokens, cluster),
  }
  try {
    const server = await startRegistry({ ...deps, topic: records.start, isPassive: true })
    const close = async (): Promise<void> => {
      await server.close()
      await client.close({ timeoutMs: 0 })
    }
    return { as: (caller) => schemaRegistry({ url: server.url, auth: { token: tokens.issue(caller) } }), close }
  } catch (error) {
    await client.close({ timeoutMs: 0 })
    throw error
  }
}

/** A registry log that never creates the schemas topic. A missing topic means that there are no schemas. */
class ReadOnlyLog extends LazyLog {
  private readonly hasTopic: () => Promise<boolean>

  constructor(open: OpenRegistryLog, hasTopic: () => Promise<boolean>) {
    super(open)
    this.hasTopic = hasTopic
  }

  override async current(): Promise<void> {
    if (await this.hasTopic()) await super.current()
  }

  override async isMirrored(): Promise<boolean> {
    return (await this.hasTopic()) && super.isMirrored()
  }
}

/**
 * Issues signed tokens that identify console users to the private registry. Other local processes can reach its port,
 * but cannot forge a token.
 */
class CallerTokens {
  private readonly key = randomBytes(32)

  issue({ principal, host }: Caller): string {
    const name = principal === ANONYMOUS ? null : principal.name
    return this.sign(Buffer.from(JSON.stringify([name, host])).toString('base64url'))
  }

  /** Returns the token's caller, or null if this object did not issue the token. */
  verify(token: string): Caller | null {
    const [payload = ''] = token.split('.')
    const [given, expected] = [Buffer.from(token), Buffer.from(this.sign(payload))]
    if (given.length !== expected.length || !timingSafeEqual(given, expected)) return null
    const [name, host] = JSON.parse(Buffer.from(payload, 'base64url').toString()) as [string | null, string]
    return { principal: name === null ? ANONYMOUS : { type: 'User', name }, host }
  }

  private sign(payload: string): string {
    return `${payload}.${createHmac('sha256', this.key).update(payload).digest('base64url')}`
  }
}

function accessWith(tokens: CallerTokens, cluster: ServiceCluster): RegistryAccess {
  const authorizer = subjectAuthorizer(cluster.settings.authorizerProperties, cluster.acls)
  return {
    authenticate: async ({ headers: { authorization = '' } }) => {
      const caller = tokens.verify(authorization.replace(/^Bearer /, ''))
      if (caller === null) throw new RestError(401, 401, 'This registry is only for the console of its node.')
      await cluster.refreshAcls()
      return registryUser(caller, authorizer)
    },
  }
}
