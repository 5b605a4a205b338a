include: [input, "../*.yaml"]
