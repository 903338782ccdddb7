// The entry point for programs that supervise or run the service process. Importing it does not load the broker's code.
export { Channel, type ChannelMessage } from './services/channel.ts'
export { Restarter } from './services/restarter.ts'
export { NODE_SERVICES, runServices } from './services/runner.ts'
export type { RunningService, ServiceContext } from './services/service.ts'
export { type ServiceLauncher, type ServiceDefinition, ServiceSupervisor } from './services/supervisor.ts'
