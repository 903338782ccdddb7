import type { ConnectCluster } from '../../connect/connect-watch.ts'
import type { ConnectorState, TaskState } from '../../connect/connector-state.ts'
import { buildUrl, type PageRequest, PageError } from '../page.ts'

/** A connector and the Connect cluster that runs it. */
export interface FoundConnector {
  readonly cluster: ConnectCluster
  readonly connector: ConnectorState
}

/** Returns the connectors of the worker groups that this user may see. */
export async function connectorsFor({ programs, visitor }: PageRequest): Promise<readonly FoundConnector[]> {
  await programs.connect.upToDate()
  const clusters = await visitor.visibleWorkers(programs.connect.clusters)
  return clusters.flatMap((cluster) => cluster.connectors.map((connector) => ({ cluster, connector })))
}

export const UNKNOWN_CONNECTORS = 'The state of some connectors is unknown.'

/** Whether all workers relevant to this user were discovered and have responded. */
export function knowsAllConnectors({ programs, snapshot }: PageRequest, seesCluster: boolean): boolean {
  if (snapshot.gaps.some(({ what }) => what === 'Groups')) return false
  // If the console's own user lacks ACLs, it may not have found the worker groups.
  if (snapshot.groups.size === 0 && snapshot.findings.some(({ kind }) => kind === 'acl-missing')) return false
  const seesWorkers =
    seesCluster || [...snapshot.groups.values()].some(({ protocolType }) => protocolType === 'connect')
  return !seesWorkers || programs.connect.gaps.length === 0
}

/** What the side pane shows: a connector, or one of its tasks. */
export interface Chosen extends FoundConnector {
  readonly task: TaskState | null
}

/** The connector that the URL names. */
export function findChosen(
  { params, query }: Pick<PageRequest, 'params' | 'query'>,
  all: readonly FoundConnector[],
): Chosen {
  const { connector: name = '', task: number } = params
  const found = all.find(
    ({ cluster, connector }) =>
      connector.name === name && [undefined, cluster.group, cluster.address.url.origin].includes(query['workers']),
  )
  if (found === undefined)
    throw new PageError(
      404,
      `There is no connector ${name}.`,
      'It may have been deleted, or its workers do not respond.',
    )
  const task = found.connector.tasks.find(({ id }) => String(id) === number) ?? null
  if (number !== undefined && task === null) throw new PageError(404, `Connector ${name} has no task ${number}.`)
  return { ...found, task }
}

/**
 * Returns the URL of a connector's page. It includes the worker group if several groups have a connector with this
 * name.
 */
export function connectorUrl(
  { cluster, connector }: FoundConnector,
  {
    task = null,
    workers = false,
    ...query
  }: { readonly task?: number | null; readonly workers?: boolean; readonly change?: string } = {},
): string {
  const path = ['pipeline', connector.name, ...(task === null ? [] : [String(task)])]
  return buildUrl(path, { workers: workers ? (cluster.group ?? cluster.address.url.origin) : null, ...query })
}
