/** What to do about a cluster without an active controller. Nodes, clients and the CLI all give this advice. */
export const NO_CONTROLLER_FIX =
  'Start the missing voters of controller.quorum.voters. If a majority of them has lost its disks for good, run "millrace cluster recover".'
