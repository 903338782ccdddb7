/**
 * A potentially long computation, such as a comparison with many versions. It yields before each costly step, so that
 * other requests can run. Each step's result is cached, so running the computation again yields only before steps that
 * have not run yet.
 */
export type Work<T> = Generator<void, T>
