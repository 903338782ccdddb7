import { MillraceError } from '@millrace/base'
import { type Client, connectionOptions, createClient, isAccessError } from '@millrace/client'
import { isUnsupported, matchingTopics, type MovedTopic, movedTopics, withRelated } from '@millrace/migration'
import { type ClusterOptions, withClient } from '../connect.ts'
import { UsageError } from '../failure.ts'

export interface MigrateOptions extends ClusterOptions {
  /** The client settings of the source. */
  readonly from?: string
}

/** A source that is lost must not hold up a command for long. Once it has responded, calls may wait for an election. */
const FIRST_RESPONSE_MS = 5_000

export async function withClusters(
  options: MigrateOptions,
  use: (source: Client, target: Client) => Promise<void>,
): Promise<void> {
  const { from } = options
  if (from === undefined)
    throw new UsageError(
      'The source is missing.',
      'Specify a properties file with its bootstrap.servers: --from kafka.properties',
    )
  // Inside withClient, an unreachable source would get the hint meant for the target cluster.
  await using source = await openSource(from)
  await withClient(options, (target) => use(source, target))
}

/** The environment configures the target cluster, so only the file applies. Throws UNREACHABLE if the source does not respond, and REQUEST_REFUSED if it rejects the credentials. */
export async function openSource(file: string): Promise<Client> {
  const connection = await connectionOptions(file)
  const source = createClient({ clientId: 'millrace-migrate', ...connection })
  try {
    await source.admin.describeCluster({ timeoutMs: FIRST_RESPONSE_MS })
    return source
  } catch (error) {
    // It has responded. Each command has its own message for a source that is too old.
    if (isUnsupported(error)) return source
    await source.close({ timeoutMs: 0 })
    const addresses = [connection.bootstrap].flat().join()
    // Such a source is alive, and must not be mistaken for a lost one.
    if (isAccessError(error))
      throw new MillraceError(
        'REQUEST_REFUSED',
        `The source at ${addresses} has rejected the client: ${(error as Error).message}`,
        {
          cause: error,
          fix: `Check the credentials in ${file}.`,
        },
      )
    const message = `The source at ${addresses} does not respond: ${(error as Error).message}`
    throw new MillraceError('UNREACHABLE', message, {
      cause: error,
      fix: `Correct ${file}. If the source is permanently lost: millrace migrate promote --source-is-lost`,
    })
  }
}

/** The copies that these names and patterns match with their related topics, or all. Throws if there is none: a command that has nothing to do must not look like a success. */
export async function matchMirrorTopics(target: Client, patterns: readonly string[]): Promise<readonly MovedTopic[]> {
  const all = await movedTopics(target)
  const { topics, unknown } = matchingTopics(all, patterns)
  if (unknown.length > 0)
    throw new UsageError(
      `There is no copy with the name ${unknown.join(', ')} here.`,
      'List the copies: millrace migrate status',
    )
  if (topics.length === 0)
    throw new MillraceError('REQUEST_REFUSED', 'This cluster has no topics copied from another cluster.', {
      fix: 'Check that --bootstrap names the new cluster. To begin: millrace migrate start',
    })
  return withRelated(target, { all, chosen: topics })
}
