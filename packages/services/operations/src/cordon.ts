import { ErrorCode } from '@millrace/base'
import { findAuthorizationError, KafkaError, type LogDir } from '@millrace/client'
import { type AdminClient, isCordoned, LONG_TIMEOUT, runningBrokers, succeededItems } from './cluster-view.ts'

const CORDON = 'cordoned.log.dirs'
const UNKNOWN_SETTING: ReadonlySet<number> = new Set([ErrorCode.INVALID_CONFIG, ErrorCode.INVALID_REQUEST])
/** Apache Kafka changes the settings of a broker only through that broker, so the client keeps trying to reach one that is down. */
const STOPPED_TIMEOUT = { timeoutMs: 10_000 }

/** Cordons a broker, so that it gets no new replicas. Returns false if the cluster cannot do that now. */
export function cordon(client: AdminClient, id: number): Promise<boolean> {
  return setCordon(client, id, '*')
}

/** Lets a broker get new replicas again. Returns false if the cluster cannot do that now. */
export function uncordon(client: AdminClient, id: number): Promise<boolean> {
  return setCordon(client, id, null)
}

async function setCordon({ admin }: AdminClient, id: number, value: string | null): Promise<boolean> {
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
