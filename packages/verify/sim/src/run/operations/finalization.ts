import { Draw, METADATA_LEVEL_FEATURE } from '@millrace/base'
import { type ClusterImage, metadataLevel, NEWEST_LEVEL } from '@millrace/metadata'
import { UpdateFeaturesApi } from '@millrace/protocol'
import { SeededRandom } from '@millrace/runtime'
import { type AdminRequest, adminRequest } from '../../workload/administrator.ts'
import type { Action } from '../plan/action.ts'
import type { Plan } from '../plan/plan.ts'

const KILL_PERCENT = 60

/** Starts the cluster at the oldest level. If there is a newer one, an operator finalizes it during the faults. */
export function withFinalization(plan: Plan): Plan {
  const draw = new Draw(new SeededRandom(`finalization/${plan.seed}`))
  const finalizesAtUs = Math.floor((plan.horizonUs * draw.between(10, 70)) / 100)
  return { ...plan, properties: { ...plan.properties, 'finalize.new.cluster': 'false' }, finalizesAtUs }
}

/** Returns the request of `millrace cluster finalize`, which the operator repeats until it takes effect. */
export function finalizeRequest(
  { finalizesAtUs = Infinity }: Plan,
  image: ClusterImage,
  nowUs: number,
): AdminRequest | null {
  if (nowUs < finalizesAtUs || metadataLevel(image) === NEWEST_LEVEL) return null
  const update = {
    feature: METADATA_LEVEL_FEATURE,
    maxVersionLevel: NEWEST_LEVEL,
    allowDowngrade: false,
    upgradeType: 1,
  }
  return adminRequest(UpdateFeaturesApi, { timeoutMs: 5_000, featureUpdates: [update], validateOnly: false })
}

/** Chooses whether to kill a controller that has decided to finalize, shortly before or after the commit. */
export class FinalizationKiller {
  private readonly draw: Draw

  constructor({ seed }: Plan) {
    this.draw = new Draw(new SeededRandom(`finalization-kills/${seed}`))
  }

  /** Returns the kill that this log line triggers, with `atUs` relative to now, or null. */
  after(node: number, line: string): Action | null {
    const { draw } = this
    if (!line.startsWith('finalizing the upgrade') || !draw.chance(KILL_PERCENT)) return null
    const atUs = draw.between(0, draw.pick([0, 3_000, 40_000]))
    return { kind: 'kill', atUs, forUs: draw.around(1_000_000), nodes: [node] }
  }
}
