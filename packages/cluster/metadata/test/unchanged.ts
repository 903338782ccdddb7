/** The fields of a `partitionChange` that changes nothing but the leader and the epochs. */
export const UNCHANGED = {
  isr: null,
  elr: null,
  lastKnownElr: null,
  directories: null,
  replicas: null,
  addingReplicas: null,
  removingReplicas: null,
  lastNonIsrElectionEpoch: -1,
  lostFromEpoch: -1,
  lostToEpoch: -1,
  keptEpochs: [],
  staleLeaderEpoch: 0,
  uncompared: [],
  rebuilding: [],
}
