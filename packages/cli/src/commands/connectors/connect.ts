import { COMMIT, VERSION } from '@millrace/base'
import { readWorkerConfig, resolveReferences, startWorker, type Worker } from '@millrace/connect'
import { processLogger } from '@millrace/runtime/logger'
import { onShutdownSignal } from '../../signals.ts'
import { exposedSecrets } from '../../secrets.ts'
import { parseOverrides } from '../../setting-units.ts'
import { readProperties } from '../../text-files.ts'

interface ConnectOptions {
  readonly config: string
  readonly commandConfig?: string
  readonly override?: readonly string[]
  readonly pretty?: boolean
}

/** Runs a Connect worker until a signal stops it. */
export async function connect(options: ConnectOptions): Promise<void> {
  const client = options.commandConfig === undefined ? [] : readProperties(options.commandConfig, '--command-config')
  const file = [...client, ...readProperties(options.config, '--config')]
  const flags = parseOverrides(options.override)
  const properties = Object.fromEntries([...file, ...flags].map(({ key, value }) => [key, value]))
  const { config, withoutEffect, unknown } = readWorkerConfig(await resolveReferences(properties))
  const log = processLogger({ pretty: options.pretty === true }).child({ group: config['group.id'] })
  if (withoutEffect.length > 0)
    log.warn({ keys: withoutEffect }, 'some settings of Kafka Connect have no effect in Millrace and are ignored')
  if (unknown.length > 0) log.warn({ keys: unknown }, 'some settings are unknown and are ignored')
  const advice = `Put such settings in ${options.config}.`
  const exposed = exposedSecrets('--override', flags, () => advice)
  if (exposed !== null) log.warn({}, exposed)
  log.info({ version: VERSION, commit: COMMIT }, 'worker starting')
  let isStopping = false
  const starting = startWorker({
    config,
    log,
    failed(error) {
      log.error({ error }, 'worker failed')
      process.exit(1)
    },
  })
  onShutdownSignal((signal) => {
    isStopping = true
    log.info({ signal }, 'worker stopping')
    starting.then(
      (worker) => end(worker),
      () => undefined,
    )
  })
  await starting.catch((error: unknown) => {
    if (!isStopping) throw error
  })
}

async function end(worker: Worker): Promise<void> {
  await worker.stop()
  process.exit(0)
}
