import {
  type Address,
  type Exposition,
  formatAddress,
  gauge,
  type MetricFamily,
  MillraceError,
  SCHEMAS_TOPIC,
  type World,
} from '@millrace/base'
import type { ChangeRecord } from '@millrace/kafka-api'
import type { NodeCluster } from '../cluster/node-cluster.ts'
import type { HealthReason } from '../http/health.ts'
import type { NodeConfig } from '../node-config.ts'
import { requiringAuthorizer } from '../security/missing-authorizer.ts'
import { inProcess } from './in-process.ts'
import { nodeBridge, nodeSettings } from './node-bridge.ts'
import type { BrokenRecords, NodeSettings } from './protocol.ts'
import { type ServiceDefinition, ServiceSupervisor } from './supervisor.ts'

export interface HttpServiceHostDeps {
  readonly world: World
  readonly config: Pick<NodeConfig, 'registry' | 'console'>
  readonly openCluster: () => Promise<NodeCluster>
  /** Receives registry changes for the audit log. Null if the audit log is disabled. */
  readonly changed: ((record: ChangeRecord) => void) | null
  /** The supervisor of the service process. If undefined, the services run in the node's process. */
  readonly supervisor: ServiceSupervisor | undefined
}

const NAMES = { 'schema-registry': 'schema registry', console: 'console' } as const
type Kind = keyof typeof NAMES

/** The node's side of its schema registry and its console: their listeners, health and metrics. */
export class HttpServiceHost {
  private readonly deps: HttpServiceHostDeps
  private readonly supervisor: ServiceSupervisor
  /** For each configured service, the reason why it failed, or null if it has not. */
  private readonly failures = new Map<Kind, string | null>()
  private readonly responses = new Map<string, number>()
  private broken: BrokenRecords = { count: 0, firstOffset: -1 }

  constructor(deps: HttpServiceHostDeps) {
    this.deps = deps
    this.supervisor = deps.supervisor ?? new ServiceSupervisor(deps.world, inProcess(deps.world))
  }

  /** Resolves when the listeners are bound. A service that cannot start is reported, and the node runs without it. */
  async start(): Promise<void> {
    const { registry, console } = this.deps.config
    const attached = this.attach()
    const open = async (kind: Kind, at: Address | null): Promise<void> => {
      if (at === null) return
      this.failures.set(kind, null)
      await attached
        .then((cluster) => this.open(kind, at, cluster))
        .catch((error: Error) => this.failed(kind, at, error))
    }
    await Promise.all([open('schema-registry', registry), open('console', console)])
  }

  get hasRegistry(): boolean {
    return this.failures.get('schema-registry') === null
  }

  get problems(): readonly HealthReason[] {
    const { outage } = this.supervisor
    const restarting = outage === null ? null : `The service process is being restarted, because ${outage}.`
    const problems = [...this.failures].flatMap(([reason, failure]) => {
      const why = failure ?? restarting
      return why === null ? [] : [{ reason, message: `This node runs without its ${NAMES[reason]}: ${why}` }]
    })
    const { count, firstOffset } = this.broken
    if (count === 0) return problems
    const records = count === 1 ? 'a record' : `${count} records`
    const message = `The schema registry cannot use ${records} of the topic ${SCHEMAS_TOPIC}, the first at offset ${firstOffset}. See the log of the node for the reason. All other schemas are served.`
    return [...problems, { reason: 'schema-registry', message }]
  }

  metrics(into: Exposition): void {
    for (const [reason, count] of Object.entries(this.supervisor.restarts)) into.add(RESTARTS, [reason], count)
    if (this.hasRegistry) into.add(BROKEN, [], this.broken.count)
    for (const [status, count] of this.responses) into.add(REQUESTS, [status], count)
  }

  stop(): Promise<void> {
    return this.supervisor.stop()
  }

  private async attach(): Promise<NodeCluster> {
    const cluster = await this.deps.openCluster()
    const bridge = nodeBridge(cluster, {
      changed: (record) => this.deps.changed?.(record),
      registryFoundBroken: (records) => void (this.broken = records),
      registryResponded: (code) => {
        const status = `${Math.floor(code / 100)}xx`
        this.responses.set(status, (this.responses.get(status) ?? 0) + 1)
      },
    })
    this.supervisor.attach(bridge)
    return cluster
  }

  private async open(kind: Kind, at: Address, cluster: NodeCluster): Promise<void> {
    const { supervisor } = this
    const { broker, security } = cluster
    const settings: NodeSettings = { ...nodeSettings(cluster), hasAuditLog: this.deps.changed !== null }
    if (kind === 'console' && settings.authentication === 'other') throw noPasswords()
    const name = NAMES[kind]
    const service: ServiceDefinition = {
      name,
      settings: () => settings,
      failed: (error) => this.failed(kind, at, error),
    }
    const bound = await supervisor.listen(service, requiringAuthorizer(security.streams, broker.context), at)
    // Also listen for other nodes, which forward requests for the sessions that this console holds.
    if (kind === 'console')
      await supervisor.listen(service, requiringAuthorizer(broker.nodeStreams.consoleListener, broker.context), at)
    this.deps.world.log.info(
      { url: `${settings.hasTls ? 'https' : 'http'}://${formatAddress(bound)}` },
      `${name} ready`,
    )
    // A service with background work must start without waiting for its first connection. The console records history,
    // and the registry checks the records of the schemas topic, if that exists.
    if (kind === 'console' || broker.context.image.topicByName(SCHEMAS_TOPIC) !== null) supervisor.start(service)
  }

  private failed(kind: Kind, at: Address, error: Error & { readonly fix?: string | null }): void {
    this.failures.set(kind, `${error.message} ${error.fix ?? ''}`.trim())
    this.deps.world.log.error({ at: formatAddress(at), error }, `this node runs without its ${NAMES[kind]}`)
  }
}

function noPasswords(): MillraceError {
  const message = 'Users cannot log in, because the Kafka listener has no password authentication.'
  const fix = 'Enable PLAIN or SCRAM in sasl.enabled.mechanisms, or run "millrace console" on a machine of your own.'
  return new MillraceError('CONFIG_INVALID', message, { fix })
}

const RESTARTS: MetricFamily = {
  name: 'millrace_service_process_restarts_total',
  type: 'counter',
  help: 'Restarts of the process that runs the console and the schema registry of this node.',
  labels: ['reason'],
}
const BROKEN = gauge(
  'millrace_schema_registry_broken_records',
  [],
  'Records of the topic _schemas that the schema registry of this node cannot use.',
)
const REQUESTS: MetricFamily = {
  name: 'millrace_schema_registry_requests_total',
  type: 'counter',
  help: 'Requests to the schema registry of this node, by the first digit of the response status.',
  labels: ['status'],
}
