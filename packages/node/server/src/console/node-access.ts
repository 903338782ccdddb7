import { MillraceError } from '@millrace/base'
import type { ConsoleCluster, ConsoleAuth } from '@millrace/console'
import { ANONYMOUS, type Caller, CLUSTER_NAME, createAuthorizer, Operation, ResourceType } from '@millrace/security'
import type { ServiceCluster } from '../services/service-cluster.ts'
import type { AuthenticationProblem } from '../http/access.ts'
import type { OwnSchemas } from './own-schemas.ts'

const CLIENT = { clientId: 'console', retryTimeoutMs: 5_000 }
/**
 * The identity that all anonymous console users share. Its host is a placeholder, so ACLs for specific hosts do not
 * apply to these users.
 */
const ANYBODY: Caller = { principal: ANONYMOUS, host: '0.0.0.0' }

const REFUSALS: Readonly<Record<AuthenticationProblem, string>> = {
  'needs certificate': 'The browser needs a client certificate, as clients of the Kafka listener do.',
  'needs https': 'The console accepts no passwords from other machines without TLS.',
  'needs login': 'Invalid user name or password.',
  'too many failures': 'Too many failed authentication attempts from this address. Try again in a second.',
}

/**
 * Gives a node's console access to the cluster. Users authenticate as on the Kafka listener. If that listener has no
 * authentication, neither does the console.
 */
export function clusterFor(cluster: ServiceCluster, own: OwnSchemas): ConsoleCluster {
  const authenticator = createAccess(cluster, own)
  const schemas = own.as(ANYBODY)
  const authorizer = createAuthorizer(cluster.settings.authorizerProperties, cluster.acls)
  if (authenticator.kind === 'login' || authorizer === null)
    return { client: cluster.client(CLIENT), nodes: cluster, schemas, authenticator }
  const mayDescribe = (): boolean =>
    authorizer.isAllowed(ANYBODY, Operation.DESCRIBE, ResourceType.CLUSTER, CLUSTER_NAME)
  const get = async (node: number, path: string): Promise<string> => {
    await cluster.refreshAcls()
    if (mayDescribe()) return cluster.get(node, path)
    throw new MillraceError('REQUEST_REFUSED', 'Anonymous users are not authorized to describe the cluster.')
  }
  return { client: cluster.clientAs(ANYBODY, CLIENT), nodes: { get }, schemas, authenticator }
}

function createAccess(cluster: ServiceCluster, own: OwnSchemas): ConsoleAuth {
  if (cluster.settings.authentication === 'none') return { kind: 'open', mayChange: false }
  return {
    kind: 'login',
    logIn: async ({ user, password, host, certificateSubject }) => {
      const credentials = { scheme: 'basic', user, password } as const
      const caller = await cluster.authenticate({ host, certificateSubject, headers: {}, credentials })
      if (typeof caller === 'string') return { refusal: REFUSALS[caller] }
      const schemas = { registry: own.as(caller), authorizesUser: true }
      const isRevoked = (): Promise<boolean> => cluster.isRevoked(caller)
      return { user: caller.principal.name, client: cluster.clientAs(caller, CLIENT), schemas, isRevoked }
    },
  }
}
