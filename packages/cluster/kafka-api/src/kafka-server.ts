import { assert, type ByteStreams } from '@millrace/base'
import { type BrokerContext, type BrokerListenerConfig, NODE_LISTENER } from '@millrace/broker'
import { brokerConfigValue, parseBoolean } from '@millrace/settings'
import { type ListenerSecurity, withoutSecurity } from './authentication/listener-security.ts'
import { ChangeObserver } from './changes/change-observer.ts'
import type { ChangeRecord } from './changes/types.ts'
import { RequestScheduler } from './connections/request-scheduler.ts'
import { CreationPacer } from './quotas/creation-pacer.ts'
import { BufferPool } from './fetch/buffer-pool.ts'
import { FetchSessionCache, sessionSlots } from './fetch/fetch-session-cache.ts'
import { type KafkaListener, type ListenerDeps, ServingListener } from './kafka-listener.ts'
import type { SchemaValidator } from './produce/schema-validator.ts'
import { ClientQuotas } from './quotas/client-quotas.ts'
import { ConnectionQuotas } from './quotas/connection-quotas.ts'
import { ShareSessionCache } from './share/share-session-cache.ts'
import { RecentActivity } from './traffic/recent-activity.ts'
import { Traffic } from './traffic/traffic.ts'
import type { Debug, FetchResources, Restores, SharedDeps } from './handler-deps.ts'

/**
 * Serves the Kafka protocol for one node. The server accesses the broker only through `BrokerContext`, and the network
 * only through the broker's `World`. Requests fail with retriable errors until the broker has seen its own registration
 * in the metadata log.
 */
export class KafkaServer {
  readonly clientQuotas: ClientQuotas
  readonly connectionQuotas: ConnectionQuotas
  readonly traffic: Traffic
  readonly activity: RecentActivity
  /** Returns the id of the source cluster of mirror topics, if the node knows it. */
  sourceClusterId: () => string | null = () => null
  /** Returns whether a topic has too many scheduled records. */
  isScheduleFull: (target: string) => boolean = () => false
  admitScheduled: SharedDeps['admitScheduled'] = () => true
  /** The backup and restore service. If the broker has remote storage, set this before creating listeners. */
  restores: Restores | null = null
  debug: Debug | null = null
  schemaValidator: SchemaValidator | null = null
  private readonly broker: BrokerContext
  private readonly shared: SharedDeps
  private isCaughtUp = false

  /** `changed` is called with the changes that administrative requests make. */
  constructor(
    broker: BrokerContext,
    { buffers, fetchSessions }: FetchResources = createFetchResources(broker),
    changed: ((record: ChangeRecord) => void) | null = null,
  ) {
    this.broker = broker
    this.clientQuotas = new ClientQuotas(broker)
    this.connectionQuotas = new ConnectionQuotas(broker)
    this.traffic = new Traffic(broker)
    const { clientQuotas, connectionQuotas, traffic } = this
    this.activity = new RecentActivity(broker, traffic, clientQuotas)
    const changes = changed === null ? null : new ChangeObserver(broker, changed)
    const sourceClusterId = (): string | null => this.sourceClusterId()
    const shareSlots = Number(brokerConfigValue(broker.config.properties, 'group.share.max.share.sessions'))
    const shareSessions = new ShareSessionCache(broker, shareSlots)
    const isPacing = parseBoolean(brokerConfigValue(broker.config.properties, 'state.pacing.enable'))
    this.shared = {
      buffers,
      fetchSessions,
      shareSessions,
      clientQuotas,
      connectionQuotas,
      scheduler: new RequestScheduler(broker.world),
      creationPacer: isPacing ? new CreationPacer(broker.world) : null,
      traffic,
      activity: this.activity,
      changes,
      sourceClusterId,
      admitScheduled: (...claim) => this.admitScheduled(...claim),
      isScheduleFull: (target) => this.isScheduleFull(target),
      hasCaughtUp: () => this.hasCaughtUp,
      restores: () => this.restores,
      debug: () => this.debug,
      schemaValidator: () => this.schemaValidator,
    }
  }

  /**
   * Whether the broker has replayed the metadata log up to its own current registration. If so, it knows every
   * credential and ACL that was committed before this process started.
   */
  get hasCaughtUp(): boolean {
    const { image, config } = this.broker
    return (this.isCaughtUp ||= image.brokers.get(config.nodeId)?.incarnationId === config.incarnationId)
  }

  /**
   * Creates the listener for one address of `listeners`. Call `start` to bind it. `security` is required unless the
   * protocol is PLAINTEXT.
   */
  createListener(config: BrokerListenerConfig, security?: ListenerSecurity): KafkaListener {
    assert(
      security !== undefined || config.securityProtocol === 'PLAINTEXT',
      `listener ${config.name} needs a security configuration`,
    )
    return new ServingListener(this.broker, this.shared, {
      config,
      security: security ?? withoutSecurity(this.broker.world),
      clients: 'external',
    })
  }

  /**
   * Creates the listener for internal clients, which are exempt from authorization and quotas. This listener advertises
   * the brokers' inter-node addresses.
   */
  createNodeListener(streams: Pick<ByteStreams, 'listen'>): KafkaListener {
    const { config, security } = this.nodeListener(streams)
    return new ServingListener(this.broker, this.shared, { config, security, clients: 'nodes' })
  }

  /**
   * Creates the listener for clients that a node runs on behalf of a user. That user's ACLs and quotas apply. The
   * connecting node has already authenticated the user, and passes the user's name in place of a certificate subject.
   */
  createUserListener(streams: Pick<ByteStreams, 'listen'>): KafkaListener {
    const { config, security } = this.nodeListener(streams)
    return new ServingListener(this.broker, this.shared, {
      config,
      security: { ...security, certificates: { principalName: (name) => name } },
      clients: 'usersOfNodes',
    })
  }

  private nodeListener(streams: Pick<ByteStreams, 'listen'>): Pick<ListenerDeps, 'config' | 'security'> {
    const { world, config } = this.broker
    const { peerAddress: address } = config
    return {
      config: { name: NODE_LISTENER, bind: address, advertised: address, securityProtocol: 'PLAINTEXT' },
      security: { ...withoutSecurity(world), streams },
    }
  }
}

function createFetchResources({ world, config }: BrokerContext): FetchResources {
  return {
    buffers: new BufferPool(world.clock),
    fetchSessions: new FetchSessionCache(world, sessionSlots(config.properties)),
  }
}
