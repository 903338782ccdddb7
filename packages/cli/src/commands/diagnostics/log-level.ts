import { durationText, type MillraceError, roundedDurationText } from '@millrace/base'
import type { Admin, NodeLogging } from '@millrace/client'
import { LOGGERS } from '@millrace/settings'
import { findNodes, withOwnAdmin } from '../../cluster-nodes.ts'
import { commandProcess } from '../../command-process.ts'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { displayName, note, printJson } from '../../output.ts'
import { printTable } from '../../tables.ts'

interface NodeOptions extends ClusterOptions {
  readonly node?: readonly number[]
}

type Row = NodeLogging & { readonly node: number }

/** Shows or changes the nodes' log levels. The level `default` without `--logger` resets all loggers. */
export async function logLevel(
  level: string | undefined,
  options: NodeOptions & { readonly logger?: string },
): Promise<void> {
  const loggers = options.logger === undefined && level === 'default' ? LOGGERS : [options.logger ?? 'root']
  await onNodes(options, allNodes, async ({ nodes }, id) => {
    if (level !== undefined)
      for (const logger of loggers) await nodes.setLogLevel(id, { logger, level: level === 'default' ? null : level })
    return nodes.logging(id)
  })
  if (level !== undefined && level !== 'default')
    note('The level lasts until a node restarts. To undo the change, run: millrace log level default')
}

/** Turns request logging for one client on or off. */
export async function logRequests(
  clientId: string,
  options: NodeOptions & { readonly for: number; readonly stop?: boolean },
): Promise<void> {
  const durationMs = options.stop === true ? 0 : options.for
  await onNodes(options, runningBrokers, ({ nodes }, id) => nodes.logRequests(id, { clientId, durationMs }))
  if (durationMs > 0)
    note(
      `For ${durationText(durationMs)}, the requests are written to the brokers' logs. To fetch them, run: millrace debug bundle`,
    )
}

function allNodes(admin: Admin): Promise<readonly number[]> {
  return findNodes(admin, ({ message }) => note(`Controllers may be missing; name them with --node. ${message}`))
}

async function runningBrokers(admin: Admin): Promise<readonly number[]> {
  return (await admin.describeCluster()).brokers.map(({ id }) => id)
}

/** Prints the state of the nodes that respond. The exit code is 1 if any node fails. */
async function onNodes(
  options: NodeOptions,
  defaultNodes: (admin: Admin) => Promise<readonly number[]>,
  request: (admin: Admin, node: number) => Promise<NodeLogging>,
): Promise<void> {
  await withClient(options, async ({ admin }, connection) => {
    const ids = options.node ?? (await defaultNodes(admin))
    const outcomes = await Promise.all(
      ids.map((node) =>
        withOwnAdmin(connection, (own) => request(own, node)).then(
          (logging): Row => ({ node, ...logging }),
          (error: MillraceError) => ({ node, error }),
        ),
      ),
    )
    const failures = outcomes.filter((outcome) => 'error' in outcome)
    if (failures[0] !== undefined && failures.length === ids.length) throw failures[0].error
    printRows(
      outcomes.filter((outcome) => 'levels' in outcome),
      options,
    )
    for (const { node, error } of failures) {
      note(`The request for node ${node} failed: ${displayName(error.message)} ${error.fix ?? ''}`.trimEnd())
      commandProcess().exitCode = 1
    }
  })
}

function printRows(rows: readonly Row[], { json }: ClusterOptions): void {
  if (json === true) return rows.forEach((row) => printJson(row))
  printTable(
    ['NODE', ...LOGGERS.map((name) => name.toUpperCase()), 'LOGGED CLIENTS'],
    rows.map(({ node, levels, clients }) => [
      node,
      ...LOGGERS.map((name) => levels[name] ?? '-'),
      clients.map(({ clientId, remainingMs }) => `${clientId} (${roundedDurationText(remainingMs)})`).join(', ') || '-',
    ]),
  )
}
