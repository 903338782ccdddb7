// Keeps creating and removing topics, groups, producers and connections on three real nodes, and checks whether their
// memory, descriptors or files grow.
// Takes 32 minutes and half a core. Needs Linux.
import { faultProgram } from '../../harness/trial/fault-program.ts'
import { soak } from './scenario.ts'

const USAGE = `npm run e2e -- soak [--minutes 30] [--snapshots DIR]

Things come and go under new names on three nodes with short retention and small caches. Prints for each node how heap, external memory, file descriptors
and disk use change after the warm-up, which is the first third of the run. Fails if one of them grows, or if something is left in the end.

  --minutes N          how long things come and go; a verdict needs at least 5
  --snapshots DIR      writes heap snapshots of node 1 there, after the warm-up and in the end`

const cli = faultProgram(USAGE, { minutes: '30', snapshots: null })
await cli.finish(soak({ nodes: 3, maxCores: 0.5, minutes: cli.whole('minutes', 1), snapshots: cli.values.snapshots }))
