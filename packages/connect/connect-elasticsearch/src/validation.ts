import { type ConfigContext, type ConfigProblem, problemsOf } from '@millrace/connect'
import type { Config } from './config.ts'
import { parseUrls, ClusterBusyError, failureReason, SearchServer } from './search-server.ts'
import { namesByTopic, Targets, writesStreams } from './targets.ts'
import { tlsProblems } from './tls.ts'

/**
 * Runs the checks that go beyond individual settings. An unreachable cluster is not an error, because the sink waits
 * for it at runtime.
 */
export async function validateConfig(
  config: Config,
  { properties, signal }: ConfigContext,
): Promise<readonly ConfigProblem[]> {
  const problems = [
    ...urlProblems(config),
    ...credentialProblems(config),
    ...unsupported(config),
    ...streamProblems(config),
    ...nameProblems(config, properties['topics'] ?? ''),
    ...tlsProblems(config),
  ]
  return problems.length > 0 ? problems : serverProblems(config, signal)
}

type Key = keyof Config

function problem(key: Key, message: string): ConfigProblem {
  return { key, message }
}

function urlProblems(config: Config): readonly ConfigProblem[] {
  try {
    const urls = parseUrls(config)
    if (urls.length === 0) return [problem('connection.url', 'At least one URL is required.')]
    const isOpen = urls.some(({ protocol }) => protocol !== 'https:')
    if (isOpen && config['elastic.security.protocol'] === 'SSL')
      return [problem('connection.url', 'With elastic.security.protocol=SSL the URLs must begin with https://.')]
    return []
  } catch (error) {
    return [problem('connection.url', (error as Error).message)]
  }
}

function credentialProblems({
  'connection.username': name,
  'connection.password': password,
  'api.key.value': key,
}: Config): readonly ConfigProblem[] {
  if ((name === null) !== (password === null))
    return [
      problem(
        name === null ? 'connection.username' : 'connection.password',
        'Authentication needs both connection.username and connection.password.',
      ),
    ]
  return name !== null && key !== null
    ? [problem('api.key.value', 'Use either an API key or a username and password.')]
    : []
}

function unsupported(config: Config): readonly ConfigProblem[] {
  const keys = ['proxy.host', 'kerberos.user.principal', 'kerberos.keytab.path'] as const
  return keys
    .filter((key) => (config[key] ?? '') !== '')
    .map((key) => problem(key, 'This connector does not support it.'))
}

function streamProblems(config: Config): readonly ConfigProblem[] {
  if (!writesStreams(config)) return []
  const problems: ConfigProblem[] = []
  if (config['write.method'] === 'upsert')
    problems.push(problem('write.method', 'Documents of data streams cannot be updated. Use insert.'))
  if (config['behavior.on.null.values'] === 'delete')
    problems.push(problem('behavior.on.null.values', 'Documents of data streams cannot be deleted. Use ignore.'))
  return problems
}

function nameProblems(config: Config, topics: string): readonly ConfigProblem[] {
  const keys = ['topic.index.map', 'topic.to.external.resource.mapping'] as const
  const problems = keys.flatMap((key) => problemsOf(key, () => namesByTopic(config[key])))
  if (problems.length > 0) return problems
  const targets = new Targets(config)
  return problemsOf('topics', () => topics.split(',').map((topic) => targets.of(topic.trim())))
}

/** How long validation waits for the cluster. */
const VALIDATION_TIMEOUT_MS = 5_000

async function serverProblems(config: Config, signal: AbortSignal): Promise<readonly ConfigProblem[]> {
  const stopSignal = AbortSignal.any([signal, AbortSignal.timeout(VALIDATION_TIMEOUT_MS)])
  const server = new SearchServer(config, stopSignal)
  try {
    const response = await server.request('GET', '/')
    if (response.status === 401)
      return [problem('connection.url', `The cluster rejected the credentials: ${failureReason(response)}`)]
    const names = namesByTopic(config['topic.to.external.resource.mapping']).values()
    const missing: string[] = []
    for (const name of names) if ((await server.request('HEAD', `/${name}`)).status === 404) missing.push(name)
    if (missing.length === 0) return []
    return [
      problem(
        'topic.to.external.resource.mapping',
        `The cluster has no index, data stream or alias ${missing.join(', ')}. Create it first, or use topic.index.map.`,
      ),
    ]
  } catch (error) {
    if (error instanceof ClusterBusyError || stopSignal.aborted) return []
    throw error
  } finally {
    server.close()
  }
}
