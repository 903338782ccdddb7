// Runs the conformance tests. Each has a time limit and its own topic and group.
import type { Cluster } from '@millrace/chaos'
import type { Feature } from '../features/feature.ts'
import type { Adapter } from './adapter.ts'
import type { ClientSpec, ReadyClient } from './client.ts'
import type { ReferenceClient } from './reference-client.ts'
import type { SecuredCluster } from './secured-cluster.ts'
import { TestContext } from './test-context.ts'

/** The result of a test: a cell of the table. */
export interface Cell {
  readonly client: string
  readonly feature: string
  readonly outcome: 'ok' | 'FAIL' | 'n/a' | 'not installed'
  /** The difference from Kafka, or the reason why the test did not run. */
  readonly text: string
  readonly ms: number
}

interface TestedCluster {
  readonly bootstrap: string
  readonly reference: ReferenceClient
}

export interface RunOptions {
  readonly features: readonly Feature[]
  /** The cluster for tests without authentication, or null if there are no such tests. */
  readonly plain: TestedCluster | null
  /** The cluster with TLS and SASL, or null if no test needs it or an external cluster is being tested. */
  readonly secured: SecuredCluster | null
  /** The processes of the `plain` cluster, or null if the tests did not start that cluster. */
  readonly processes: Cluster | null
  /** A client with `group.protocol=consumer`, for groups that have members of both protocols. */
  readonly newProtocolClient: ReadyClient
  /** Called with each result. */
  readonly report: (cell: Cell) => void
}

const CELL_MS = 120_000

/** An installed client, or the reason why it could not be installed. */
export interface Installed {
  readonly client: ClientSpec
  readonly ready: ReadyClient | string
}

export async function install(client: ClientSpec): Promise<Installed> {
  return { client, ready: await client.install().catch(messageOf) }
}

/** Runs all tests of a client, one after another. */
export async function runClient({ client, ready }: Installed, options: RunOptions): Promise<void> {
  const report = (feature: Feature, outcome: Cell['outcome'], text = '', ms = 0): void =>
    options.report({ client: client.name, feature: feature.name, outcome, text, ms })
  for (const feature of options.features) {
    if (client.shareGroups === 'only' && feature.sharesRecords !== true) continue
    const reason = reasonToSkip(client, feature, options)
    if (typeof ready === 'string') report(feature, 'not installed', ready)
    else if (feature.toolsOnly === true && ready.tool === undefined) continue
    else if (reason !== undefined) report(feature, 'n/a', reason)
    else {
      const began = Date.now()
      const difference = await runTest(client, ready, feature, options)
      report(feature, difference === null ? 'ok' : 'FAIL', difference ?? '', Date.now() - began)
    }
  }
}

function reasonToSkip(client: ClientSpec, feature: Feature, options: RunOptions): string | undefined {
  if (feature.name in client.unsupported) return client.unsupported[feature.name]
  if (feature.sharesRecords === true && client.shareGroups === undefined)
    return 'it has no share consumer that acknowledges single records'
  if (feature.login !== undefined && options.secured === null)
    return 'authentication is tested only with nodes that the tests start'
  if (feature.killsBrokers === true && options.processes === null) return 'only nodes that the tests start are killed'
  return undefined
}

/** Runs a test in a separate process, so that a failure does not affect the next test. Returns null if it passed. */
async function runTest(
  client: ClientSpec,
  ready: ReadyClient,
  feature: Feature,
  options: RunOptions,
): Promise<string | null> {
  const { newProtocolClient } = options
  const { reference, bootstrap } = (feature.login === undefined ? options.plain : options.secured) as TestedCluster
  const login = feature.login === undefined ? undefined : options.secured?.login(feature.login)
  const adapter = ready.start(bootstrap, login)
  const isAlone = feature.mixesProtocols !== true || client.unsupported['consumer-protocol'] === undefined
  const companion = isAlone ? adapter : newProtocolClient.start(bootstrap)
  const name = `${client.name}-${feature.name}-${Date.now().toString(36)}`.replaceAll(/[^\w.-]/g, '-')
  const tool = ready.tool?.(bootstrap) ?? null
  const context = new TestContext({
    reference,
    adapter,
    newProtocolClient: companion,
    limitations: client.limitations,
    tool,
    name,
    processes: options.processes,
    start: () => ready.start(bootstrap, login),
  })
  try {
    await bounded(feature.run(context))
    return null
  } catch (error) {
    return messageOf(error)
  } finally {
    await closeQuietly(context.adapter)
    if (companion !== adapter) await closeQuietly(companion)
    await reference.clean(context.name, context.group)
  }
}

async function bounded(work: Promise<void>): Promise<void> {
  let timer: NodeJS.Timeout | undefined
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`the test timed out after ${CELL_MS / 1000} s`)), CELL_MS)
  })
  try {
    await Promise.race([work, late])
  } finally {
    clearTimeout(timer)
    work.catch(() => {})
  }
}

async function closeQuietly(adapter: Adapter): Promise<void> {
  await adapter.close().catch(() => {})
}

function messageOf(error: unknown): string {
  const text = error instanceof Error ? error.message : String(error)
  return text.replaceAll(/\s+/g, ' ').slice(0, 600)
}
