import { SCHEMAS_TOPIC } from '@millrace/base'
import { type Acl, ANONYMOUS, ResourceType } from '@millrace/security'
import type { NodeCluster } from '../cluster/node-cluster.ts'
import type { NodeMethods, NodeSettings } from './protocol.ts'
import type { NodeBridge } from './supervisor.ts'

/** The ACLs are sent in pages, so that serializing them never blocks the broker for long. */
const ACLS_PER_PAGE = 1000
const AUTHORIZER_KEYS = ['authorizer.class.name', 'super.users', 'allow.everyone.if.no.acl.found']

type Reports = Partial<Pick<NodeMethods, 'changed' | 'registryResponded' | 'registryFoundBroken' | 'schemasRemoved'>>

/**
 * Returns the methods that the console and the registry call on their node. These methods and the relaying of socket
 * data are the only work that the two services add to the broker's thread.
 */
export function nodeBridge(
  { broker: { context, nodeStreams }, httpAuthenticator, protection, security }: NodeCluster,
  reports: Reports,
): NodeBridge {
  const snapshots = new Map<string, readonly Acl[]>()
  const connectors = { kafka: nodeStreams, http: nodeStreams.http, console: nodeStreams.console }
  return {
    connect: (to, purpose, handler) =>
      (typeof purpose === 'string' ? connectors[purpose] : nodeStreams.asUser(purpose)).connect(to, handler),
    methods: {
      ...reports,
      async authenticate(request) {
        const caller = await httpAuthenticator.authenticate(request)
        if (typeof caller === 'string') return caller
        const { principal, host, login } = caller
        return { name: principal === ANONYMOUS ? null : principal.name, host, login }
      },
      isRevoked: (login) => security.authenticator?.isRevoked(login) ?? false,
      addressOf: (nodeId) => nodeStreams.addressOf(nodeId),
      clientAddressOf(nodeId) {
        const name = protection.listenerName ?? context.config.listeners[0]?.name
        const endpoint = context.image.brokers.get(nodeId)?.endpoints.find((candidate) => candidate.name === name)
        return endpoint === undefined ? null : { host: endpoint.host, port: endpoint.port }
      },
      hasSchemasTopic: () => context.image.topicByName(SCHEMAS_TOPIC) !== null,
      aclVersion: () => context.image.acls.version,
      aclPage(reader, from) {
        const { acls } = context.image
        if (from === 0)
          snapshots.set(reader, [...acls.ofType(ResourceType.TOPIC), ...acls.ofType(ResourceType.CLUSTER)])
        return snapshots.get(reader)?.slice(from, from + ACLS_PER_PAGE) ?? []
      },
    },
  }
}

export function nodeSettings({ broker, protection, security }: NodeCluster): Omit<NodeSettings, 'hasAuditLog'> {
  const { config, image } = broker.context
  const { authenticator } = security
  const isOpen = authenticator === null && !protection.needsCertificate
  const hasPasswords = authenticator?.settings.mechanisms.some((mechanism) => mechanism !== 'OAUTHBEARER') ?? false
  return {
    nodeId: config.nodeId,
    clusterId: image.clusterId ?? '',
    peerAddress: config.peerAddress,
    authorizerProperties: new Map(AUTHORIZER_KEYS.map((key) => [key, config.properties.get(key) ?? ''])),
    hasTls: protection.tls !== null,
    authentication: isOpen ? 'none' : hasPasswords ? 'password' : 'other',
  }
}
