import { MillraceError } from '@millrace/base'
import { type Client, connectionOptions, createClient, isAccessError } from '@millrace/client'
import { isUnsupported, matchingTopics, type MovedTopic, movedTopics, withRelated } from '@millrace/migration'
import { type ClusterOptions, withClient } from '../connect.ts'
import { UsageError } from '../failure.ts'

export interface MigrateOptions extends ClusterOptions {
  /** The client properties file for the source cluster. */
  readonly from?: string
}

/**
 * The timeout for the first request to the source cluster. It is short, so that commands fail fast if the source is
 * down. Later requests have a longer timeout, to outlast a leader election.
 */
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
  // Connect to the source outside `withClient`. Inside it, a failure to reach the source would get a misleading hint
  // about the target cluster.
  await using source = await openSource(from)
  await withClient(options, (target) => use(source, target))
}

/**
 * Connects to the source cluster with the settings in `file`. Environment variables are ignored, because they configure
 * the target cluster. Throws UNREACHABLE if the source does not respond, and REQUEST_REFUSED if it rejects the
 * credentials.
 */
export async function openSource(file: string): Promise<Client> {
  const connection = await connectionOptions(file)
  const source = createClient({ clientId: 'millrace-migrate', ...connection })
  try {
    await source.admin.describeCluster({ timeoutMs: FIRST_RESPONSE_MS })
    return source
  } catch (error) {
    // The source is reachable but runs an unsupported version. Leave it to the command to report that.
    if (isUnsupported(error)) return source
    await source.close({ timeoutMs: 0 })
    const addresses = [connection.bootstrap].flat().join()
    // A source that denies access is still alive, so do not report it as unreachable.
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

/**
 * Returns the mirror topics that match the patterns (all by default), plus the topics that must migrate with them, such
 * as retry topics. Throws if none match, so that a command with nothing to do does not appear to succeed.
 */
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
