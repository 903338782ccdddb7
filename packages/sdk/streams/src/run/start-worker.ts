import { openClient } from './connection.ts'
import { StateCleaner } from './state/state-cleaner.ts'
import { type RunOptions, runSettings } from './options.ts'
import { planPlacements } from './partitions/choose-placement.ts'
import type { Plan } from './partitions/counts.ts'
import { Placements } from './partitions/placements.ts'
import { QueryPeers } from './state/query-peers.ts'
import { BoundedRun, checkHasEnd } from './reprocessing/bounded-run.ts'
import { checkRetained, checkStart, skipToStart } from './reprocessing/start-time.ts'
import { prepareSchemas } from './versions/schema-check.ts'
import { agreeOnSecret, checkNames, checkTopology, type StartOptions } from './versions/stored-topology.ts'
import type { TaskDeps } from './tasks/task-deps.ts'
import { resolveStateDir } from './state/task-state.ts'
import { checkTableAccess, completeConfigs, liftRetention, prepareTopics } from './topics.ts'
import { unwrapDenial } from './worker-errors.ts'
import { Worker } from './worker.ts'
import type { World } from './world.ts'

/** Starts a worker of an application. See `app.run`. */
export async function startWorker(
  world: World,
  { topology: given, idleMs }: Pick<TaskDeps, 'topology' | 'idleMs'>,
  options: RunOptions,
): Promise<Worker> {
  const settings = runSettings(world, options, given.name)
  if (settings.until !== undefined) checkHasEnd(given)
  const { client, release } = openClient(settings.connection, given.name)
  let worker: Worker | null = null
  let peers: QueryPeers | null = null
  try {
    if (settings.queries !== undefined) peers = await QueryPeers.listen(given.name, settings.queries)
    await checkNames(client, given, settings.log)
    let plan: Plan = { placements: {}, sizes: new Map() }
    let storeSchemas = async (): Promise<void> => {}
    let isNew = false
    const prepare: StartOptions['prepare'] = async (topology, stored) => {
      isNew = stored === undefined
      if (stored !== undefined) checkStart(stored, settings.from)
      storeSchemas = await prepareSchemas(client, topology, 'worker')
      plan = await planPlacements({ client, topology, settings }, stored?.placements)
      await prepareTopics(client, topology, settings, { stored, plan })
      if (isNew && settings.onOutOfRange === 'fail') await checkRetained({ world, client, topology, settings })
    }
    const versions = await checkTopology(client, { ...given, from: settings.from }, { ...settings, prepare })
    const placements = new Placements({ world, client, topology: versions.topology, settings })
    const counts = await placements.adopt(plan)
    const proposal = settings.deadLetterTopic === null ? null : { id: world.uuid(), secret: world.uuid() }
    const secret = await agreeOnSecret(client, given.name, proposal)
    await storeSchemas()
    await completeConfigs(client, versions.topology, settings.log)
    await liftRetention(client, given, settings)
    await checkTableAccess(client, given, settings.log)
    if (isNew) await skipToStart(client, versions.topology)
    const directory = resolveStateDir(settings, given.name)
    await world.disk.mkdir(directory)
    const deps = { ...versions, world, client, release, counts, placements, settings, secret, idleMs }
    const bound = settings.until && (await BoundedRun.begin(deps))
    const copies = await StateCleaner.open({ world, log: settings.log }, directory)
    worker = new Worker({ ...deps, bound, peers }, copies)
    await worker.join()
    return worker
  } catch (error) {
    peers?.close()
    await (worker?.close() ?? release())
    throw unwrapDenial(error as Error, given, settings.deadLetterTopic)
  }
}
