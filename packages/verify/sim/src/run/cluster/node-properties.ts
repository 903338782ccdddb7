import { hostOf } from '../plan/action.ts'
import type { NodePlan, Plan } from '../plan/plan.ts'

/** The changes that operators have made to the nodes' config files during the run. */
export interface FileChanges {
  /** Whether the files name the controllers that were added later. */
  readonly areComplete: boolean
  controllerPort(id: number): number
  /** Returns a node's changed `log.dirs`, or null if it still has the plan's value. */
  logDirs(id: number): string | null
}

const UNCHANGED: FileChanges = { areComplete: false, controllerPort: () => 9093, logDirs: () => null }

/** Returns a node's server.properties. Passing a different host gives the copy that a duplicate node uses. */
export function formatProperties(
  plan: Plan,
  id: number,
  { changes = UNCHANGED, host = hostOf(id) }: { readonly changes?: FileChanges; readonly host?: string } = {},
): string {
  const node = plan.nodes.find((each) => each.id === id) as NodePlan
  const roles = [...(node.broker ? ['broker'] : []), ...(node.controller ? ['controller'] : [])]
  const listeners = [
    `CONTROLLER://${host}:${changes.controllerPort(id)}`,
    ...(node.broker ? [`PLAINTEXT://${host}:9092`] : []),
  ]
  const budget = plan.limits?.requestBudgetBytes
  const settings: Record<string, string> = {
    'process.roles': roles.join(','),
    'node.id': String(id),
    'controller.quorum.voters': plan.nodes
      .filter(
        (candidate) =>
          candidate.controller && (changes.areComplete || (plan.initialVoters?.includes(candidate.id) ?? true)),
      )
      .map((voter) => `${voter.id}@${hostOf(voter.id)}:${changes.controllerPort(voter.id)}`)
      .join(','),
    listeners: listeners.join(','),
    'controller.listener.names': 'CONTROLLER',
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
    'log.dirs': '/data',
    'changes.topic.enable': 'false',
    ...(budget === undefined ? {} : { 'queued.max.request.bytes': String(budget) }),
    ...(node.rack !== undefined && { 'broker.rack': node.rack }),
    ...plan.properties,
  }
  const logDirs = changes.logDirs(id)
  if (logDirs !== null) settings['log.dirs'] = logDirs
  return Object.entries(settings)
    .map(([key, value]) => `${key}=${value}`)
    .join('\n')
}
