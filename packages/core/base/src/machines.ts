/** The step between the IDs of the nodes of `server --nodes`. The node ID in its properties file must be smaller. */
export const ID_DISTANCE = 1_000

/**
 * Identifies a node's machine. The nodes of `server --nodes` share a rack and a host, and their IDs differ by
 * thousands. Any other node counts as a machine of its own.
 */
export function machineKey(node: { readonly id: number; readonly rack: string | null; readonly host: string }): string {
  return node.rack === null ? String(node.id) : `${node.id % ID_DISTANCE} ${node.rack} ${node.host}`
}
