/* Run-time selection of a mutation. Only the mutated copies of product sources include this header;
 * tests/mutants/pairs.py makes those copies and the table. */
#ifndef FLOTILLA_TESTS_MUTANTS_MUTATION_H
#define FLOTILLA_TESTS_MUTANTS_MUTATION_H

extern int mutation_in_force;
extern volatile unsigned char *mutation_reached;

/* Records that the site was reached, and is true if this mutation is the selected one. */
#define MUTATION(name) (mutation_reached[MUTATION_##name] = 1, mutation_in_force == MUTATION_##name)

#endif
