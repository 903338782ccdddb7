import { type Logger, MillraceError, type World } from '@millrace/base'
import { CryptoRandom, lockDirectory, memoryWorld, productionWorld, SystemClock } from '@millrace/runtime'
import { NodeLog, readNodeConfig, startNode } from '@millrace/server'
import type { ServiceSupervisor } from '@millrace/server/services'
import { join, resolve } from 'node:path'
import { type DevCluster, type DevOptions, type NodePorts, properties } from './cluster.ts'
import { devLogger } from './logger.ts'
import { withNeighbors } from './neighbors.ts'

/** Runs one node in this process, with its data in memory or in the directory of --data. */
export async function startInProcess(
  options: DevOptions,
  ports: NodePorts,
  supervisor: ServiceSupervisor,
): Promise<DevCluster> {
  const dir = options.data === undefined ? null : resolve(options.data)
  const { config, problems } = readNodeConfig(
    properties(1, [ports], dir === null ? '/data' : join(dir, 'n1')),
    'localhost',
  )
  if (config === null) throw new MillraceError('CONFIG_INVALID', problems.map(({ message }) => message).join('\n'))
  const output = devLogger(options, 'debug')
  const log = new NodeLog({ output, clock: new SystemClock(), config }, options.verbose === true ? 'info' : 'warn')
  const world = dir === null ? inMemory(log.logger('root')) : productionWorld({ log: log.logger('root') })
  const { client: port, spare } = ports
  // If the user chose the advertised address, use it for all clients, including neighboring containers.
  const isChosen = options.advertise !== undefined || options.advertiseFile !== undefined
  const streams = spare === undefined || isChosen ? world.streams : withNeighbors(world.streams, { port, spare })
  const node = await startNode({ ...world, streams }, config, {
    isNew: true,
    log,
    supervisor,
    ...(dir !== null && { lock: lockDirectory }),
  })
  return {
    dir,
    persistent: dir !== null,
    ready: node.ready,
    hasRegistry: () => node.services.hasRegistry(),
    stop: () => node.stop(),
    kill: () => undefined,
  }
}

function inMemory(log: Logger): World {
  return memoryWorld({
    name: 'dev',
    log,
    random: new CryptoRandom(),
    fatal: () => process.exit(1),
  })
}
