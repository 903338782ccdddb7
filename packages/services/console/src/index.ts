export type { ConsoleCluster, ConsoleLogin, Entered, Entrance, UserRegistry } from './cluster.ts'
export { startConsole } from './server/start.ts'
export type { Console, ConsoleOptions } from './server/start.ts'
export { PAGES } from './pages/pages.ts'
