import { setTimeout as sleep } from 'node:timers/promises'
import {
  durationText,
  formatAddress,
  METADATA_LEVEL_FEATURE,
  MillraceError,
  pluralize,
  VERSION,
  NO_CONTROLLER_FIX,
} from '@millrace/base'
import type { Client } from '@millrace/client'
import { MIGRATION_STEP, OLDEST_LEVEL } from '@millrace/metadata'
import {
  judgeStop,
  nodesText,
  readNodes,
  readStopEvidence,
  refusalWithoutController,
  type StopCheck,
  stopEffects,
} from '@millrace/operations'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { displayName, note, print, printJson } from '../../output.ts'
import {
  composeServices,
  type ComposeServices,
  KnownBrokers,
  requireServices,
  withPublishedPorts,
} from '../../restart/entry-points.ts'
import { type MachineState, readMachine, runsVersion } from '../../restart/machine-state.ts'
import { awaitStop, type Machine, refusalAdvice, selectMachines } from '../../restart/machines.ts'
import {
  checkDistinct,
  commandFor,
  type CommandOptions,
  restartCommands,
  type RestartCommands,
  runCommand,
} from '../../restart/restart-command.ts'
import { RestartMarker } from '../../restart/restart-marker.ts'
import { rollingRestart } from '../../restart/rolling-restart.ts'
import { WaitingLine } from '../../waiting-line.ts'

interface RestartOptions extends ClusterOptions, CommandOptions {
  readonly toVersion?: string
  /** The limit for each command and each wait, in milliseconds. */
  readonly timeout: number
  readonly allowDowntime?: boolean
  readonly resume: boolean
  readonly dryRun?: boolean
}

const POLL_MS = 500
const CHECK_FAILED =
  'No node was stopped. Correct the settings, and run the restart again. To roll back to a version without "server --check", add --no-check.'

/** Restarts these nodes, by default all, one machine at a time. */
export async function restartCluster(ids: readonly number[], options: RestartOptions): Promise<void> {
  const commands = restartCommands(options)
  const services = options.compose === undefined ? null : await composeServices(options.compose)
  const connection = services === null ? options : withPublishedPorts(options, services)
  const brokers = new KnownBrokers(connection, commands.template)
  const bootstrap = await brokers.fallback()
  if (bootstrap !== null) note(`The bootstrap servers are down. Using the other brokers: ${displayName(bootstrap)}`)
  await withClient(
    bootstrap === null ? connection : { ...connection, bootstrap },
    (client) => new ClusterRestart(client, { commands, services, brokers }, options).run(ids),
    { outlivesReader: true },
  )
}

interface RestartTarget {
  readonly commands: RestartCommands
  /** The services of the Compose files, or null without `--compose`. */
  readonly services: ComposeServices | null
  readonly brokers: KnownBrokers
}

class ClusterRestart {
  private readonly client: Client
  private readonly target: RestartTarget
  private readonly options: RestartOptions
  private begun = 0

  constructor(client: Client, target: RestartTarget, options: RestartOptions) {
    this.client = client
    this.target = target
    this.options = options
  }

  async run(ids: readonly number[]): Promise<void> {
    const { admin } = this.client
    const { dryRun = false, resume, toVersion: version = null } = this.options
    const { commands, services, brokers } = this.target
    const { template } = commands
    await this.rejectMixedVersions()
    const { clusterId, nodes } = await readNodes(admin).catch((error: unknown) => {
      throw this.refusal(refusalWithoutController(error, ids), NO_CONTROLLER_FIX)
    })
    const machines = selectMachines(nodes, ids.length > 0 ? ids : nodes.map(({ id }) => id))
    checkDistinct(template, machines)
    if (services !== null)
      requireServices(
        services,
        machines.map(({ id }) => id),
      )
    await this.rejectDowntime(machines)
    const states = new Map<Machine, MachineState>()
    for (const machine of machines) states.set(machine, await readMachine(admin, machine))
    const marker = new RestartMarker([clusterId, template, ids])
    const sinceMs = resume ? marker.read() : null
    if (sinceMs !== null && version === null)
      note(`Resuming the restart that began ${durationText(Date.now() - sinceMs)} ago. To start over, add --no-resume.`)
    if (!dryRun) await this.prepare(machines)
    if (!dryRun && sinceMs === null) marker.write()
    const steps = {
      activeController: async () => (await readNodes(admin)).quorum?.activeId ?? null,
      restart: async (machine: Machine, left: number) => {
        const command = commandFor(template, machine)
        return dryRun ? this.plan(machine, command) : this.restart(machine, command, left)
      },
    }
    const skipped = (await rollingRestart(states, { sinceMs, version }, steps)).flatMap((machine) => machine.ids)
    const reason = version === null ? 'already restarted' : `already on version ${version}`
    if (skipped.length > 0)
      this.report({ event: 'skipped', nodes: skipped }, `Skipped ${nodesText(skipped)}: ${reason}.`)
    if (dryRun) return
    marker.remove()
    brokers.forget()
    const restarted = machines.flatMap((machine) => machine.ids).filter((id) => !skipped.includes(id))
    this.report({ event: 'done', nodes: restarted }, `Restarted ${pluralize(restarted.length, 'node')}.`)
  }

  /** Builds the new nodes and checks their settings, while all old ones still run. */
  private async prepare(machines: readonly Machine[]): Promise<void> {
    const { commands, brokers } = this.target
    const { timeout } = this.options
    if (commands.prepare !== null) await runCommand(commands.prepare, timeout)
    if (commands.check !== null)
      for (const machine of machines) {
        const command = commandFor(commands.check, machine)
        this.report(
          { event: 'checking', nodes: machine.ids, command },
          `Checking the settings of ${nodesText(machine.ids)}.`,
        )
        await runCommand(command, timeout, CHECK_FAILED)
      }
    const cluster = await this.client.admin.describeCluster({ includeFenced: true })
    brokers.remember(cluster.clusterId, cluster.brokers.map(formatAddress))
  }

  /** Throws before any machine has stopped if one of them could never stop without an outage. */
  private async rejectDowntime(machines: readonly Machine[]): Promise<void> {
    const evidence = await readStopEvidence(
      this.client.admin,
      machines.flatMap(({ ids }) => ids),
    )
    for (const { ids } of machines) {
      const check = judgeStop(evidence, ids, this.options)
      if (check.isPermanent) throw this.refusal(check)
    }
  }

  /** Throws before any machine has stopped if the nodes of this version would refuse to join the running cluster. */
  private async rejectMixedVersions(): Promise<void> {
    const { toVersion } = this.options
    if (toVersion === undefined || !runsVersion({ version: VERSION }, toVersion)) return
    const features = await this.client.admin.features.describe()
    if ((features.find(({ name }) => name === METADATA_LEVEL_FEATURE)?.level ?? 0) >= OLDEST_LEVEL) return
    const message = `The cluster is below metadata level ${OLDEST_LEVEL}, so it cannot be upgraded to ${toVersion} node by node. No node was stopped.`
    throw new MillraceError('REQUEST_REFUSED', message, { fix: MIGRATION_STEP })
  }

  private plan(machine: Machine, command: string): null {
    this.report(
      { event: 'planned', nodes: machine.ids, command },
      `Would restart ${nodesText(machine.ids)}: ${command}`,
    )
    return null
  }

  private async restart(machine: Machine, command: string, left: number): Promise<MachineState> {
    const { ids: nodes } = machine
    const { timeout, toVersion } = this.options
    const check = await awaitStop(this.client, nodes, this.options)
    if (!check.canStop) throw this.refusal(check)
    for (const effect of stopEffects(check)) note(displayName(effect))
    const step = `[${this.begun + 1}/${this.begun + left}]`
    this.begun++
    this.report({ event: 'restarting', nodes, command }, `${step} Restarting ${nodesText(nodes)}: ${command}`)
    const beganMs = Date.now()
    await runCommand(command, timeout)
    const state = await this.awaitReturn(machine, beganMs)
    const { version } = state
    if (toVersion !== undefined && !runsVersion(state, toVersion))
      throw this.failure(machine, `it runs version ${version}, not ${toVersion}`)
    const durationMs = Date.now() - beganMs
    const text = `${step} Back in sync after ${durationText(durationMs)}, on version ${version}.`
    this.report({ event: 'restarted', nodes, version, durationMs }, text)
    return state
  }

  /** Waits until all processes of the machine are younger than `beganMs` and in service. */
  private async awaitReturn(machine: Machine, beganMs: number): Promise<MachineState> {
    const { timeout } = this.options
    const deadlineMs = performance.now() + timeout
    const line = new WaitingLine(`Waiting for ${nodesText(machine.ids)}`)
    try {
      for (;;) {
        const state = await readMachine(this.client.admin, machine)
        if (state.problem === null && state.startedMs >= beganMs) return state
        line.state = displayName(state.problem ?? 'its old process is still running')
        if (performance.now() >= deadlineMs)
          throw this.failure(machine, `after ${durationText(timeout)}, ${line.state}`)
        await sleep(POLL_MS)
      }
    } finally {
      line.end()
    }
  }

  private refusal(check: StopCheck, fix = refusalAdvice(check)): MillraceError {
    if (this.options.json === true) printJson({ event: 'refused', ...check })
    const lines = [
      `Cannot stop ${check.nodes.length > 0 ? nodesText(check.nodes) : 'any node'}.`,
      ...stopEffects(check).map((effect) => displayName(effect)),
    ]
    return new MillraceError('REQUEST_REFUSED', lines.join('\n  '), { fix })
  }

  private failure({ ids: nodes }: Machine, problem: string): MillraceError {
    if (this.options.json === true) printJson({ event: 'failed', nodes, problem })
    return new MillraceError('REQUEST_REFUSED', `The restart of ${nodesText(nodes)} failed: ${problem}.`, {
      fix: "No further node was stopped. Check the command and the node's log, and run the restart again to resume.",
    })
  }

  private report(event: object, text: string): void {
    if (this.options.json === true) printJson(event)
    else print(`${displayName(text)}\n`)
  }
}
