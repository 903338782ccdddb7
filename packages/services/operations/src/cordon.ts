import { ErrorCode, MillraceError } from '@millrace/base'
import { type ConfigChange, findAuthorizationError, KafkaError, type LogDir } from '@millrace/client'
import { type AdminClient, isCordoned, LONG_TIMEOUT, pause, runningBrokers, succeededItems } from './cluster-view.ts'

const CORDON = 'cordoned.log.dirs'
const UNKNOWN_SETTING: ReadonlySet<number> = new Set([ErrorCode.INVALID_CONFIG, ErrorCode.INVALID_REQUEST])
/** Apache Kafka changes the settings of a broker only through that broker, so the client keeps trying to reach one that is down. */
const STOPPED_TIMEOUT = { timeoutMs: 10_000 }
const POLL_INTERVAL_MS = 500
/** A broker learns of a changed cordon within this many polls. */
const UNCORDON_POLLS = 10

/**
 * Cordons a broker, so that it gets no new replicas. Returns false if the cluster cannot do that now.
 * `*` joins the paths of the cordoned disks, so that they outlast it. It replaces them only if the cluster refuses that list.
 */
export async function cordon(client: AdminClient, id: number): Promise<boolean> {
  return (await setCordon(client, id, { append: '*' })) || setCordon(client, id, '*')
}

/** Lets a broker get new replicas again, on the disks that are not cordoned by path. Returns false if the cluster cannot do that now. */
export async function uncordon(client: AdminClient, id: number): Promise<boolean> {
  const isRunning = (await runningBrokers(client.admin)).includes(id)
  return setCordon(client, id, isRunning ? await remainingPaths(client, id) : { subtract: '*' })
}

/** Throws if a broker stays closed after {@link uncordon}: its file may cordon all its disks, or the others may have failed. */
export async function checkUncordoned(client: AdminClient, id: number): Promise<void> {
  for (let polls = 0; polls < UNCORDON_POLLS; polls++) {
    if ((await cordonStates(client, [id])).get(id) !== true) return
    await pause(client, POLL_INTERVAL_MS)
  }
  throw new MillraceError('REQUEST_REFUSED', `All online disks of broker ${id} are still cordoned.`, {
    fix: `Open one with: millrace disk uncordon ${id} PATH`,
  })
}

/** The dynamic cordon without `*`. Null if it names no path, or all of them, which would keep the broker closed. */
async function remainingPaths({ admin }: AdminClient, id: number): Promise<string | null> {
  const entries = await admin.brokerConfigs(id, LONG_TIMEOUT)
  const value = entries.find(({ name, source }) => name === CORDON && source === 'dynamic-broker')?.value ?? ''
  const paths = value.split(/\s*,\s*/).filter((item) => item !== '*' && item !== '')
  if (paths.length === 0) return null
  const disks = await admin.logDirs.describe([id], { partitions: [] })
  return disks.every(({ path }) => paths.includes(path) || paths.includes(`${path}/`)) ? null : paths.join()
}

async function setCordon({ admin }: AdminClient, id: number, value: ConfigChange): Promise<boolean> {
  const isRunning = (await runningBrokers(admin)).includes(id)
  const resource = { type: 'broker', name: String(id), changes: { [CORDON]: value } } as const
  try {
    await admin.configs.alter([resource], isRunning ? LONG_TIMEOUT : STOPPED_TIMEOUT)
    return true
  } catch (error) {
    const { cause } = error as Error
    if (cause instanceof KafkaError && UNKNOWN_SETTING.has(cause.code)) return false
    if (isRunning || findAuthorizationError(error) !== null) throw error
    return false
  }
}

/** Whether each of these brokers is cordoned, by its own report. Those that are down or do not respond are missing. */
export async function cordonStates(
  { admin }: AdminClient,
  brokers: readonly number[],
): Promise<ReadonlyMap<number, boolean>> {
  const running = (await runningBrokers(admin)).filter((id) => brokers.includes(id))
  const logDirs = await admin.logDirs
    .describe(running, { partitions: [] })
    .catch((error: unknown) => succeededItems<readonly LogDir[]>(error).flat())
  return new Map(logDirs.map(({ broker }) => [broker, isCordoned(logDirs, broker)]))
}
