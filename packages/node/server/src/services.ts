// The exports for programs that supervise or run the service process. They do not load the broker.
export { Channel, type ChannelMessage } from './services/channel.ts'
export { NODE_SERVICES, runServices } from './services/runner.ts'
export type { RunningService, ServiceContext } from './services/service.ts'
export { type ServiceLauncher, type ServiceDefinition, ServiceSupervisor } from './services/supervisor.ts'
