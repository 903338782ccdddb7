import type { Position } from './city.ts'

/** What drivers send every second, by driver. */
export const POSITIONS = 'city.positions'
/** What riders ask for. */
export const REQUESTS = 'city.requests'
/** The answers to riders and drivers, by ride. */
export const RIDES = 'city.rides'
/** When drivers and riders arrive, by ride. */
export const ARRIVALS = 'city.arrivals'
/** The price factors, by district. */
export const SURGE = 'city.surge'

/** What each of the programs gets. */
export interface ProgramOptions {
  readonly bootstrap: readonly string[]
  /** Ends the program when it is aborted. */
  readonly signal: AbortSignal
  /** Called with each position that the program has read, to check that none is lost. */
  readonly onRead?: (position: Position) => void
}
