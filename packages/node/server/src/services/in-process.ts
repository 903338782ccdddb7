import type { World } from '@millrace/base'
import { Channel } from './channel.ts'
import { NODE_SERVICES, runServices } from './runner.ts'
import type { ServiceLauncher } from './supervisor.ts'

/** Runs the services in the node's own process and world, as the test cluster does. */
export function inProcess(world: World): ServiceLauncher {
  return ({ message: deliver }) => {
    const channel = new Channel((message) => world.timers.endOfTurn(() => deliver(message)))
    runServices(channel, world, NODE_SERVICES)
    return {
      send(message) {
        const copy = structuredClone(message)
        world.timers.endOfTurn(() => channel.receive(copy))
      },
    }
  }
}
