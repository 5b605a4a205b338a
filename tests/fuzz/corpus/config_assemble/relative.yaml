listeners: [{address: ./s}]
routes: [{name: a, files: {root: ../../www/.}}]
