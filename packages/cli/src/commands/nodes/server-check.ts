import { productionWorld } from '@millrace/runtime'
import { checkNode } from '@millrace/server'
import { invalidSettings, nodeSettings, type SettingsOptions } from '../../node-settings.ts'
import { machineNodes, nodeCount } from '../../nodes/machine-nodes.ts'
import { displayName, note, print } from '../../output.ts'

/** Fails if `server` would refuse these settings. It starts nothing, so it can run beside the node. */
export async function checkServer(options: SettingsOptions & { readonly nodes?: string }): Promise<void> {
  const read = nodeSettings(options)
  const { config, warnings, ignoredVariables, withoutEffect } = read
  if (config === null) throw invalidSettings(read, options.config)
  const count = nodeCount(options.nodes ?? '1', config)
  if (options.nodes !== undefined) machineNodes(config, count)
  await checkNode(productionWorld({ logger: { pretty: true } }), config)
  const remarks = [
    ...warnings,
    ...ignoredVariables.map((text) => `Ignored ${text}`),
    ...withoutEffect.map((key) => `${key} has no effect in Millrace`),
  ]
  for (const remark of remarks) note(displayName(remark))
  print(`The settings of node ${config.nodeId} are valid.\n`)
}
